/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a planned change of leader affects the lease of a lost host. */
#define HOSTS 4
#include "tests/tools/paxshmd/leases_rig.h"
#include "tools/paxshmd/agent/core/agent_state.h"
#include "tools/paxshmd/frames.h"

static void move_leader(uint16_t from)
{
	step(&hosts[from], (struct agent_event){ .kind = AGENT_PAUSE });
	pass(5);
	cr_assert_neq(tables(from)->leader, 0);
	cr_assert_neq(tables(from)->leader, from);
}

/* Host 4 acquires the lock and is frozen, and host 1 waits for the lock. Returns the waiter's session. */
static uint32_t lose_the_holder(void)
{
	n_voters = n_voters ? n_voters : 3;
	ready(4, 64);
	uint32_t waiter = open_session(&hosts[1], 42);

	acquire(&hosts[4], open_session(&hosts[4], 41), PATH);
	want(1, waiter, PATH);
	freeze(4);
	return waiter;
}

Test(leader_transfer, a_leader_that_hands_over_passes_on_what_is_left_of_each_lease)
{
	uint32_t waiter = lose_the_holder();
	uint64_t asked = tables(4)->deadline_boot_ns - trusted();

	for (unsigned i = 0; i < 3; i++) {
		pass(LEASE_MS / 4);
		move_leader(leader());
	}
	passes_until_granted(1, waiter, 2 * LEASE_MS);
	cr_assert_geq(now_ns - asked, host_lease_ns);
	cr_assert_leq(now_ns - asked, host_lease_ns + 100 * NS_PER_MS);
}

/* Restarts the agent cleanly, as a reload does. `overwrites_inbox` damages the leases that it has saved. */
static void replace_agent(struct host *h, bool overwrites_inbox)
{
	struct agent_state_header *p = h->memory.private;

	step(h, (struct agent_event){ .kind = AGENT_END });
	while (queue_end > queue_first) /* its links close, so frames in flight are lost */
		free(queue[--queue_end]);
	if (overwrites_inbox)
		((unsigned char *)p)[p->inbox_at + p->leases_len - 1] ^= 1;
	agent_free(h->agent);
	start_agent(h);
	link_all(h);
	pass(5);
}

static void reloads_add_nothing(unsigned voters)
{
	n_voters = voters;
	uint32_t waiter = lose_the_holder();
	uint64_t asked = tables(4)->deadline_boot_ns - trusted();

	for (unsigned i = 0; i < 3; i++) {
		pass(LEASE_MS / 4);
		replace_agent(&hosts[leader()], false);
	}
	passes_until_granted(1, waiter, 2 * LEASE_MS);
	cr_assert_geq(now_ns - asked, host_lease_ns);
	cr_assert_leq(now_ns - asked, host_lease_ns + 100 * NS_PER_MS);
}

Test(leader_transfer, so_does_an_agent_that_ends_in_order_for_the_next_one)
{
	reloads_add_nothing(3);
}

Test(leader_transfer, also_that_of_an_only_voter)
{
	reloads_add_nothing(1);
}

Test(leader_transfer, but_not_if_its_inbox_was_overwritten_since)
{
	uint32_t waiter = lose_the_holder();

	pass(LEASE_MS * 3 / 4);
	replace_agent(&hosts[leader()], true);
	cr_assert_geq(passes_until_granted(1, waiter, 2 * LEASE_MS), LEASE_MS);
}

static uint16_t moved_by;
static bool has_move[HOSTS + 1];

static bool follows_move(const struct frame *f)
{
	bool follows = f->from == moved_by && has_move[f->to];

	has_move[f->to] |= wire_type_of(f->bytes) == WIRE_PAXOS && f->bytes[WIRE_HEADER] == PAXOS_MOVE;
	return follows;
}

Test(leader_transfer, the_next_leader_needs_nothing_that_follows_the_move)
{
	uint32_t waiter = lose_the_holder();

	pass(LEASE_MS * 3 / 4);
	moved_by = leader();
	is_lost = follows_move;
	step(&hosts[moved_by], (struct agent_event){ .kind = AGENT_PAUSE });
	settle();
	is_lost = NULL;
	passes_until_granted(1, waiter, LEASE_MS / 2);
}

static struct frame *held_back; /* the first LEASES frame */

static bool holds_back_leases(const struct frame *f)
{
	if (wire_type_of(f->bytes) != WIRE_AGENT || f->bytes[WIRE_HEADER] != MSG_LEASES)
		return false;
	if (!held_back) {
		held_back = malloc(sizeof(*f) + f->len);
		memcpy(held_back, f, sizeof(*f) + f->len);
	}
	return true;
}

/* Delivers the delayed frame, without its last `cut` bytes, to all voters but its sender. */
static void deliver_held_back(size_t cut)
{
	for (uint16_t host = 1; host <= 3; host++)
		if (host != held_back->from)
			give_frame(&hosts[host], held_back->from, held_back->bytes + WIRE_HEADER,
				   held_back->len - WIRE_HEADER - cut);
}

Test(leader_transfer, without_the_remaining_leases_the_next_leader_waits_a_whole_one)
{
	uint32_t waiter = lose_the_holder();
	uint16_t from = leader();

	pass(LEASE_MS * 3 / 4);
	is_lost = holds_back_leases;
	step(&hosts[from], (struct agent_event){ .kind = AGENT_PAUSE });
	for (unsigned i = queue_first; i < queue_end; i++)
		holds_back_leases(queue[i]);
	deliver_held_back(1); /* a truncated frame must be ignored */
	pass(5);
	cr_assert_neq(leader(), from);
	cr_assert_geq(passes_until_granted(1, waiter, 2 * LEASE_MS), LEASE_MS);
}

Test(leader_transfer, remaining_leases_are_void_when_another_leader_has_renewed_since)
{
	uint32_t waiter = lose_the_holder();
	uint16_t first = leader();

	pass(LEASE_MS * 3 / 4);
	is_lost = holds_back_leases;
	move_leader(first);
	thaw(4);
	pass(LEASE_MS / 4);
	freeze(4);
	uint16_t second = leader();
	uint64_t deadline = tables(4)->deadline_boot_ns;

	deliver_held_back(0);
	freeze(first); /* freeze the first leader, so that the third voter leads next */
	pass(200);
	step(&hosts[second], (struct agent_event){ .kind = AGENT_PAUSE });
	pass(5);
	cr_assert_eq(tables(second)->leader, other_than(first, second));
	thaw(first);
	passes_until_granted(1, waiter, 2 * LEASE_MS);
	cr_assert_geq(now_ns, deadline);
}
