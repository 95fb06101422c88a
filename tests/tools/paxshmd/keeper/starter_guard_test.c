/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of how a parent sees its starter's guard. tests/jobs/starters_test.sh tests the guard itself. */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/starter_guard.h"

#include <criterion/criterion.h>
#include <sys/socket.h>
#include <unistd.h>

/* A job's first command waits for the starter only while the guard runs. */
Test(starter_guard, runs_until_its_socket_closes)
{
	int ends[2];

	cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	struct starter_guard guard = { .pid = getpid(), .fd = ends[0] };

	cr_expect(starter_guard_runs(&guard));
	close(ends[1]);
	cr_expect_not(starter_guard_runs(&guard));
}
