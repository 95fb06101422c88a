/* SPDX-License-Identifier: Apache-2.0 */
/* The storm over locks, names and messages (course.h). */
#include <stdlib.h>

#include "tests/storm/course.h"

COURSE_SUITE(storm);

/* The virtual machine of the RDMA storm has one processor, which is too little for seven hosts. */
Test(storm, three_voters_and_observers_with_a_relay)
{
	course_run(&(struct course){ .voters = 3, .observers = getenv("STORM_RDMA") ? 1 : COURSE_RELAY_GROUP + 1 });
}

Test(storm, five_voters_and_an_observer)
{
	course_run(&(struct course){ .voters = 5, .observers = 1 });
}
