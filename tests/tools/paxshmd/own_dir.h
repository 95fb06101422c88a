/* SPDX-License-Identifier: Apache-2.0 */
/* Gives each test a temporary directory, through Criterion's .init and .fini. Only one suite in a file can use it. */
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
