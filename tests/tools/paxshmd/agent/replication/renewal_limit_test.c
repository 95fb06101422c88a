/* SPDX-License-Identifier: Apache-2.0 */
/* renewal_limit: no lease outlasts the leader's limit by more than its length, and no lock is lost for the limit. */
#include "tests/tools/paxshmd/agent_rig.h"

#define KEY "/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc"
#define LEASE_MS ((unsigned)(host_lease_ns / NS_PER_MS))

static const struct tables *tables(uint16_t host)
{
	return hosts[host].memory.tables;
}

/* Host 1 is a server whose limit is far away, and the others are jobs. */
static void start_pool(void)
{
	n_voters = 1;
	make_cluster(3, 64);
	hosts[1].renews_until_ns = NEVER;
	pass(2 * LEASE_MS);
	for (uint16_t host = 1; host <= 3; host++)
		cr_assert_gt(tables(host)->deadline_boot_ns, now_ns);
}

Test(renewal_limit, all_leases_end_after_the_limit_and_locks_outlast_that)
{
	struct ring_completion held;
	uint64_t incarnation, limit_ns;
	uint32_t slot;

	start_pool();
	slot = open_session(&hosts[2], 1);
	held = acquire(&hosts[2], slot, KEY);
	incarnation = tables(2)->incarnation;
	listen_for = "event=renewals.withheld";
	limit_ns = hosts[1].renews_until_ns = now_ns + host_lease_ns;
	pass(4 * LEASE_MS);
	for (uint16_t host = 1; host <= 3; host++) {
		cr_expect_gt(tables(host)->deadline_boot_ns, limit_ns, "host %u was renewed until then", host);
		cr_expect_leq(tables(host)->deadline_boot_ns, limit_ns + host_lease_ns, "host %u", host);
	}
	cr_expect_eq(hosts[1].heard, 1);

	hosts[1].renews_until_ns = NEVER;
	pass(LEASE_MS / 2);
	for (uint16_t host = 1; host <= 3; host++)
		cr_expect_gt(tables(host)->deadline_boot_ns, now_ns);
	cr_expect_eq(tables(2)->incarnation, incarnation);
	cr_expect_eq(gate_owner_of(&hosts[2], held.gate), slot);
}

Test(renewal_limit, a_pool_that_was_suspended_beyond_the_limit_renews_nothing)
{
	start_pool();
	hosts[1].renews_until_ns = now_ns + host_lease_ns;
	now_ns += 2 * host_lease_ns;
	for (unsigned ms = 0; ms < LEASE_MS; ms += 10) {
		pass(10);
		for (uint16_t host = 1; host <= 3; host++)
			cr_assert_lt(tables(host)->deadline_boot_ns, now_ns, "host %u", host);
	}
}

Test(renewal_limit, another_voter_leads_before_a_lease_ends)
{
	uint16_t first;

	ready(3, 64);
	first = leader();
	hosts[first].renews_until_ns = now_ns;
	for (unsigned ms = 0; ms < 3 * LEASE_MS; ms += 10) {
		pass(10);
		for (uint16_t host = 1; host <= 3; host++)
			cr_assert_gt(tables(host)->deadline_boot_ns, now_ns, "host %u", host);
	}
	cr_expect_neq(leader(), first);
}

Test(renewal_limit, an_only_voter_with_a_limit_leaves_at_once)
{
	start_pool();
	step(&hosts[1], (struct agent_event){ .kind = AGENT_LEAVE });
	cr_expect(agent_has_left(hosts[1].agent));
}
