/* SPDX-License-Identifier: Apache-2.0 */
/* The storm with a starter on every host, and permanent names (permanent.h). */
#include "tests/storm/course.h"

COURSE_SUITE(starters);

Test(starters, permanent_names_survive_their_hosts_and_stay_stopped)
{
	course_run(&(struct course){ .voters = 3, .observers = 2, .starters = true });
}
