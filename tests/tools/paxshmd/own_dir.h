/* SPDX-License-Identifier: Apache-2.0 */
/* own_dir: a folder for each test of a suite, gone when the test has ended. For .init and .fini; one suite a
 * program. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_OWN_DIR_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_OWN_DIR_H

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

static char dir[] = "/tmp/paxshm-test-XXXXXX";

static void make_dir(void)
{
	cr_assert(mkdtemp(dir));
}

static void remove_dir(void)
{
	char command[160];

	snprintf(command, sizeof(command), "rm -rf %s", dir);
	cr_assert_eq(system(command), 0);
}

#endif
