/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/parent/keeper_child.h"

#include <criterion/criterion.h>
#include <unistd.h>

#include "shm/atom.h"
#include "shm/sys.h"
#include "tests/lib/one_session.h"

TestSuite(keeper_child, .init = start_session, .fini = stop_session, .timeout = 30);

Test(keeper_child, a_host_with_a_lease_serves_programs_only_when_its_tables_are_fresh)
{
	static struct session_roles roles;
	struct keeper_child keeper = { .pid = getpid(), .session = session, .roles = &roles, .roles_fd = -1 };

	atom_store_release(&testbed.tables->host_lease_ns, sys_now_ns() / 2);
	testbed_heard(0, true);
	cr_expect(keeper_child_is_ready(&keeper));
	cr_expect_not(keeper_child_serves_programs(&keeper));
	testbed_heard(sys_now_ns(), true);
	cr_expect(keeper_child_serves_programs(&keeper));
}
