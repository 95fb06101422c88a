/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a host catches up with the slots that are chosen while it receives a snapshot. */
#include "tests/tools/paxshmd/agent_rig.h"

static uint16_t away;

static void leave_behind(void)
{
	uint32_t s;

	n_snapshot_part = 64;
	n_claims = 200;
	ready(3, 64);
	away = leader() == 3 ? 2 : 3;
	s = open_session(&hosts[1], 5);
	hosts[away].up = false;
	for (unsigned i = 0; i < 100; i++)
		acquire_and_release(&hosts[1], s, "k");
	for (unsigned i = 0; i < 40; i++) {
		char key[16];

		snprintf(key, sizeof(key), "held%u", i);
		acquire(&hosts[1], s, key);
	}
}

static void come_back(void)
{
	hosts[away].up = true;
	link_all(&hosts[away]);
}

/* Keeps the log busy until the snapshot is installed. Returns the number of new slots; the log keeps only 64. */
static uint64_t go_on_until_it_stands(void)
{
	uint32_t s = open_session(&hosts[1], 6);
	uint64_t from = hosts[1].memory.tables->agreed.applied;

	for (unsigned n = 0; !agent_snapshots(hosts[away].agent).installed; n++) {
		cr_assert_lt(n, 1000, "no copy is ever installed: %lu begun, %lu refused",
			     agent_snapshots(hosts[away].agent).begun, agent_snapshots(hosts[away].agent).refused);
		for (unsigned i = 0; i < 3; i++)
			acquire_and_release(&hosts[1], s, "busy");
		pass(5);
	}
	return hosts[1].memory.tables->agreed.applied - from;
}

Test(snapshot_catchup, one_copy_is_enough_although_the_log_has_gone_on)
{
	leave_behind();
	come_back();
	cr_assert_gt(go_on_until_it_stands(), 3 * 64);
	pass(500);
	equal_tables();
	cr_assert_eq(agent_snapshots(hosts[away].agent).installed, 1);
	cr_assert_gt(agent_snapshots(hosts[away].agent).learnt, 3 * 64);
}

Test(snapshot_catchup, it_is_handed_on_while_more_is_chosen)
{
	uint32_t s;

	leave_behind();
	come_back();
	go_on_until_it_stands();
	s = open_session(&hosts[1], 7);
	for (unsigned i = 0; i < 100; i++) {
		acquire_and_release(&hosts[1], s, "busy");
		if (i % 10 == 0)
			pass(5);
	}
	pass(500);
	equal_tables();
	cr_assert_eq(agent_snapshots(hosts[away].agent).installed, 1);
}

Test(snapshot_catchup, who_dies_with_it_gets_another_copy)
{
	uint32_t s;

	leave_behind();
	s = open_session(&hosts[1], 6);
	come_back();
	for (unsigned i = 0; i < 20; i++) {
		for (unsigned n = 0; n < 3; n++)
			acquire_and_release(&hosts[1], s, "busy");
		pass(5);
	}
	cr_assert_gt(agent_snapshots(hosts[away].agent).learnt, 0);
	cr_assert_eq(agent_snapshots(hosts[away].agent).installed, 0);
	agent_free(hosts[away].agent);
	lose_links(away);
	start_agent(&hosts[away]);
	link_all(&hosts[away]);
	pass(5000);
	cr_assert_eq(agent_snapshots(hosts[away].agent).installed, 1);
	equal_tables();
}
