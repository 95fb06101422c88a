/* SPDX-License-Identifier: Apache-2.0 */
/* The storm over locks, names and messages (scenario.h). */
#include <stdlib.h>

#include "tests/storm/scenario.h"

SCENARIO_SUITE(storm);

/* With RDMA this storm has fewer than seven hosts, because it then runs in a virtual machine with one processor. */
Test(storm, three_voters_and_observers_with_a_relay)
{
	scenario_run(
		&(struct scenario){ .voters = 3, .observers = getenv("STORM_RDMA") ? 1 : SCENARIO_RELAY_GROUP + 1 });
}

Test(storm, five_voters_and_an_observer)
{
	scenario_run(&(struct scenario){ .voters = 5, .observers = 1 });
}
