/* SPDX-License-Identifier: Apache-2.0 */
/* The storm on a site with spaces: one user's programs are checked, and another user is hostile (hostile.h). */
#include <unistd.h>

#include "tests/storm/scenario.h"

SCENARIO_SUITE(spaces);

Test(spaces, a_hostile_user_does_no_harm_to_another)
{
	struct scenario scenario = { .voters = 3, .observers = 1, .starters = !scenario_is_brief() };

	if (geteuid() != 0 || !account_find("daemon", &scenario.user) || !account_find("nobody", &scenario.hostile))
		cr_skip_test("it needs root, and the accounts daemon and nobody");
	scenario_run(&scenario);
}
