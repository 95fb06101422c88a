/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a host confirms a new list of voters only after its ledger of spaces has adopted that list. */
#define HOSTS 5
#include "tests/tools/paxshmd/agent_rig.h"

#include "tools/paxshmd/agent/replication/replication.h"

static void reload_with_voter(uint16_t id, uint16_t voter)
{
	hosts[id].config.voters[0] = voter;
	agent_free(hosts[id].agent);
	hosts[id].up = false;
	lose_links(id);
	start_agent(&hosts[id]);
	link_all(&hosts[id]);
	settle();
}

/* Replaces the only voter by host 2, while the ledger of the host `lags` still has the old list. */
static void replace_while_ledger_lags(uint16_t lags)
{
	const struct voter_list first = { .n = 1, .voters = { 1 } }, both = { .n = 2, .voters = { 1, 2 } };

	keeps_records = voters_change = true;
	n_voters = 1;
	make_cluster(HOSTS, 16);
	pass(2000);
	for (uint16_t id = 1; id <= HOSTS; id++)
		reload_with_voter(id, 2);
	agent_confirm_only(hosts[lags].agent, &first);
	pass(3000);
	cr_assert_eq(agent_current_voters(hosts[2].agent).n, 2);
	cr_assert_eq(tables_names(hosts[1].memory.tables)->voters.waits_for, lags | VOTERS_BEHIND << VOTERS_WAIT_SHIFT);

	agent_confirm_only(hosts[lags].agent, &both);
	pass(3000);
	cr_assert_eq(agent_current_voters(hosts[2].agent).n, 1);
	cr_assert_eq(agent_current_voters(hosts[2].agent).voters[0], 2);
}

Test(current_voters, a_step_waits_for_the_ledger_of_a_follower)
{
	replace_while_ledger_lags(2);
}

Test(current_voters, a_step_waits_for_the_ledger_of_the_leader)
{
	replace_while_ledger_lags(1);
}
