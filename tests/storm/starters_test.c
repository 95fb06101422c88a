/* SPDX-License-Identifier: Apache-2.0 */
/* The storm with a starter on every host, and programs that `paxctl ensure --restart` keeps running (permanent.h). */
#include "tests/storm/scenario.h"

SCENARIO_SUITE(starters);

Test(starters, permanent_names_survive_their_hosts_and_stay_stopped)
{
	scenario_run(&(struct scenario){ .voters = 3, .observers = 2, .starters = true });
}
