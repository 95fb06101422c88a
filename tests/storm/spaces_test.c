/* SPDX-License-Identifier: Apache-2.0 */
/* The storm on a site with spaces: one user's programs are checked, and another user is hostile (hostile.h). */
#include <stdio.h>
#include <unistd.h>

#include "tests/storm/course.h"

COURSE_SUITE(spaces);

Test(spaces, a_hostile_user_does_no_harm_to_another)
{
	struct course course = { .voters = 3, .observers = 1, .starters = !course_is_brief() };

	if (geteuid() != 0 || !account_find("daemon", &course.user) || !account_find("nobody", &course.hostile)) {
		fprintf(stderr, "not tried: the storm with spaces needs root, and the accounts daemon and nobody\n");
		return;
	}
	course_run(&course);
}
