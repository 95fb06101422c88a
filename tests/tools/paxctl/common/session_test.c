/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that commands which show a voter's tables first wait for that voter to catch up. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <unistd.h>

#include "tests/lib/testbed.h"
#include "tools/paxctl/common/paxctl.h"

TestSuite(session, .init = testbed_start, .fini = testbed_stop, .timeout = 60);

static unsigned catch_ups;

static bool count_catch_ups(uint32_t slot, struct ring_request *r)
{
	(void)slot;
	catch_ups += r->op == REQUEST_HOLDER && r->flags & REQUEST_LINEARIZABLE;
	return false;
}

static void expect_catch_up(int (*command)(int, char **, struct common *), const char *name, const char *key)
{
	struct common common = { .socket = testbed.path, .noun = "key" };
	char *argv[] = { (char *)name, (char *)key, NULL };

	testbed_lock();
	catch_ups = 0;
	testbed.intercept = count_catch_ups;
	testbed_unlock();
	command(key ? 2 : 1, argv, &common);
	testbed_until(&catch_ups, 1);
}

Test(session, commands_that_show_locks_or_names_catch_up_on_a_voter)
{
	int null = open("/dev/null", O_WRONLY);

	cr_assert_eq(testbed.tables->role, HOST_VOTER);
	cr_assert(null >= 0 && dup2(null, STDOUT_FILENO) >= 0 && dup2(null, STDERR_FILENO) >= 0);
	expect_catch_up(command_holder, "holder", "k");
	expect_catch_up(command_ls, "ls", NULL);
	expect_catch_up(command_why, "why", "k");
	expect_catch_up(command_lookup, "lookup", "n");
	expect_catch_up(command_alive, "alive", "n");
	expect_catch_up(command_children, "children", NULL);
}
