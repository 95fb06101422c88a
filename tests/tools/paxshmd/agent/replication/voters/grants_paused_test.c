/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a host whose grants are paused: it grants no lock and renews no lease, but loses none of its state. */
#include "tests/tools/paxshmd/agent_rig.h"

static void grants_paused(uint16_t host, enum grants_paused how)
{
	step(&hosts[host], (struct agent_event){ .kind = AGENT_PAUSE_GRANTS, .grants_paused = how });
}

static struct tables *tables(uint16_t host)
{
	return hosts[host].memory.tables;
}

/* Requests the lock, and returns whether the request is answered within two leases. */
static bool is_granted(uint16_t host, uint32_t slot, const char *key, struct ring_completion *ret)
{
	request(&hosts[host], slot, make_request(REQUEST_ACQUIRE, 1, key, 0));
	settle();
	pass(2 * host_lease_ns / NS_PER_MS);
	return answered(&hosts[host], slot, ret);
}

Test(grants_paused, a_leader_stops_its_whole_group_and_goes_on_with_all_that_it_had)
{
	struct ring_completion c, mine;
	uint16_t lead, other;
	uint32_t slot, far;
	uint64_t lives[4];

	ready(3, 64);
	lead = leader();
	other = lead % 3 + 1;
	slot = open_session(&hosts[lead], 1);
	far = open_session(&hosts[other], 2);
	mine = acquire(&hosts[lead], slot, "k");
	for (uint16_t i = 1; i <= 3; i++)
		lives[i] = tables(i)->incarnation;

	grants_paused(lead, GRANTS_REFUSED);
	cr_expect_eq(tables(lead)->deadline_ns, 0, "at once");
	cr_expect_eq(tables(lead)->deadline_boot_ns, 0);
	cr_expect_eq(tables(lead)->quorum, 0);
	pass(2 * host_lease_ns / NS_PER_MS);
	cr_expect_leq(tables(other)->deadline_boot_ns, now_ns, "nobody is renewed");
	cr_expect_not(is_granted(other, far, "other", &c));
	cr_expect_eq(tables(lead)->deadline_ns, 0);
	cr_expect_eq(tables(lead)->quorum, 0);

	grants_paused(lead, GRANTS_ALLOWED);
	pass(host_lease_ns / NS_PER_MS);
	for (uint16_t i = 1; i <= 3; i++) {
		cr_expect_eq(tables(i)->incarnation, lives[i], "nobody was declared down meanwhile");
		cr_expect_eq(tables(i)->quorum, 1);
		cr_expect_gt(tables(i)->deadline_boot_ns, now_ns);
	}
	cr_expect(answered(&hosts[other], far, &c));
	cr_expect_eq(gate_owner_of(&hosts[lead], mine.gate), slot);
	release(&hosts[lead], slot, &mine);
}

static bool is_accept(const struct frame *f)
{
	struct paxos_message m;
	struct paxos_entry entries[PAXOS_WINDOW_MAX];

	return wire_type_of(f->bytes) == WIRE_PAXOS && !wire_get_paxos(f->bytes, f->len, &m, entries, 1024) &&
	       m.kind == PAXOS_ACCEPT;
}

/* The leader must not renew a host after proposing its HOST_DOWN, which may still be chosen and free its locks. */
Test(grants_paused, whom_the_leader_had_proposed_to_be_down_it_does_not_renew_afterwards)
{
	uint16_t lead, silent;

	ready(3, 64);
	lead = leader();
	silent = lead % 3 + 1;
	hosts[silent].up = false;
	is_lost = is_accept;
	listen_for = "event=host-down";
	pass(2 * host_lease_ns / NS_PER_MS);
	cr_assert_eq(hosts[lead].heard, 1);
	cr_assert_not(tables_host(tables(lead), silent)->down, "it is not chosen yet");

	grants_paused(lead, GRANTS_REFUSED);
	grants_paused(lead, GRANTS_ALLOWED);
	hosts[silent].up = true;
	pass(host_lease_ns / NS_PER_MS / 2);
	cr_assert_eq(leader(), lead);
	cr_expect_leq(tables(silent)->deadline_boot_ns, now_ns, "it trusts what others may be granted now");
}

Test(grants_paused, a_founder_that_still_looks_around_grants_nothing_and_says_so_to_nobody)
{
	struct ring_completion c;
	uint32_t slot;

	make_cluster(1, 64);
	listen_for = "quorum";
	grants_paused(1, GRANTS_PAUSED);
	slot = open_session(&hosts[1], 1);
	cr_expect_not(is_granted(1, slot, "k", &c));
	cr_expect_eq(tables(1)->quorum, 0);
	cr_expect_eq(hosts[1].heard, 0);
	grants_paused(1, GRANTS_ALLOWED);
	pass(50);
	cr_expect(answered(&hosts[1], slot, &c));
	cr_expect_eq(c.result, 0);
	cr_expect_eq(tables(1)->quorum, 1);
}
