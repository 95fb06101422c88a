/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the gate: it has one owner, serves waiters in order, and loses none when others cancel or come back. */
#include "shm/gate/gate.h"

#include <criterion/criterion.h>

#include "tests/shm/gate/gate_steps.h"

TestSuite(gate, .init = setup);

Test(gate, a_free_gate_is_taken_and_freed_by_one_swap_each)
{
	uint32_t count;
	bool died = true;

	cr_assert(gate_take(&space->gates[1], 3, &count, &died));
	cr_assert_eq(word(), gate_word(11, 0, 3, 0));
	cr_assert_eq(count, 11);
	cr_assert_not(died);
	cr_assert_not(gate_take(&space->gates[1], 4, &count, &died));
	cr_assert(gate_holds(&space->gates[1], 3, 11));
	cr_assert_not(gate_holds(&space->gates[1], 3, 10));
	cr_assert(gate_free(&space->gates[1], 3, 11));
	cr_assert_eq(word(), gate_word(11, 0, 0, 0));
	cr_assert_not(gate_free(&space->gates[1], 3, 11));
}

Test(gate, a_release_needs_the_right_owner_and_count)
{
	struct gate_pass other = gate_space_pass(4, 11), older = gate_space_pass(3, 10),
			 nowhere = { .gate = 9, .slot = 3, .count = 11 };

	take(3);
	cr_assert_eq(gate_release(&view, &other, 0), GATE_LOST);
	cr_assert_eq(gate_release(&view, &older, 0), GATE_LOST);
	cr_assert_eq(gate_release(&view, &nowhere, 0), GATE_LOST);
	cr_assert_eq(word(), gate_word(11, 0, 3, 0));
}

Test(gate, a_newcomer_takes_a_free_gate)
{
	struct gate_place p = gate_space_place(3);

	cr_assert_eq(gate_arrive(&view, &p, 1), GATE_MINE);
	cr_assert_eq(p.count, 11);
	cr_assert_eq(state_of(3), GATE_RECORD_FREE);
}

/* Makes session `slot` the gate's only waiter, which spins on the gate's word and does not sleep. */
static struct gate_place watches(uint32_t slot)
{
	struct gate_place p = gate_space_place(slot);

	cr_assert_eq(gate_arrive(&view, &p, 100 + slot), GATE_WAITS);
	cr_assert_eq(gate_look(&view, &p, false), GATE_SPIN);
	cr_assert(p.watches);
	cr_assert_eq(p.word, word());
	cr_assert_eq(gate_flags(word()), GATE_WATCHED);
	return p;
}

Test(gate, a_watcher_is_handed_the_gate_by_the_word_alone)
{
	take(1);
	struct gate_place p = watches(2);
	cr_assert_not(gate_hand(&view, &space->gates[1], 1, 10));
	cr_assert_not(gate_hand(&view, &space->gates[1], 2, 11));
	cr_assert(gate_hand(&view, &space->gates[1], 1, 11));
	cr_assert_eq(word(), gate_word(12, 0, 2, 0));
	is_mine(&p, 12);
	cr_assert_not(gate_hand(&view, &space->gates[1], 2, 12)); /* there is no waiter */
}

Test(gate, a_waiter_stops_watching_when_it_sleeps_or_has_a_successor)
{
	take(1);
	struct gate_place p2 = watches(2);
	cr_assert_eq(gate_look(&view, &p2, true), GATE_SLEEP);
	cr_assert_not(gate_hand(&view, &space->gates[1], 1, 11));
	hands(1, 11, 2);
	is_mine(&p2, 12);
	struct gate_place p3 = watches(3), p4 = comes(4);
	cr_assert_not(gate_hand(&view, &space->gates[1], 2, 12));
	cr_assert_eq(gate_cancel(&view, &p3), GATE_LEFT);
	hands(2, 12, 4);
	is_mine(&p4, 13);
}

Test(gate, the_oldest_is_handed_the_gate_first)
{
	take(1);
	struct gate_place p2 = comes(2), p3 = comes(3), p4 = comes(4);

	cr_assert_eq(gate_top(word()), 4);
	hands(1, 11, 2);
	is_mine(&p2, 12);
	hands(2, 12, 3);
	is_mine(&p3, 13);
	hands(3, 13, 4);
	cr_assert_eq(gate_top(word()), 0);
	is_mine(&p4, 14);
	cr_assert(gate_free(&space->gates[1], 4, 14));
}

Test(gate, the_line_is_found_without_hints_and_in_spite_of_wrong_ones)
{
	static const uint64_t wrong[] = { 0, 3, 4, 5, 1ull << 32 | 2, 77, UINT64_MAX };

	for (unsigned i = 0; i < ARRAY_LEN(wrong); i++) {
		setup();
		take(1);
		struct gate_place p2 = comes(2);
		comes(3);
		comes(4);
		space->gates[1].head = wrong[i];
		hands(1, 11, 2);
		is_mine(&p2, 12);
		space->gates[1].head = wrong[i];
		space->records[3].newer = wrong[i];
		hands(2, 12, 3);
	}
}

Test(gate, a_hint_to_a_record_at_another_gate_is_not_believed)
{
	take(1);
	comes(2);
	space->records[5].state = (uint64_t)GATE_RECORD_SLEEP << 32;
	space->records[5].gate = 2;
	space->gates[1].head = 5;
	hands(1, 11, 2);
}

Test(gate, a_spinning_waiter_is_handed_the_gate_without_a_wake)
{
	struct gate_pass pass = gate_space_pass(1, 11);
	struct gate_place p = gate_space_place(2);

	take(1);
	cr_assert_eq(gate_arrive(&view, &p, 1), GATE_WAITS);
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE);
	is_mine(&p, 12);
}

Test(gate, the_chosen_waiter_takes_the_gate_if_the_releaser_stalls)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	take(1);
	struct gate_place p2 = comes(2);
	comes(3);
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_WAKE);
	is_mine(&p2, 12);
	cr_assert_eq(word(), gate_word(12, 3, 2, 0));
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE); /* the releaser continues only now */
	cr_assert_eq(word(), gate_word(12, 3, 2, 0));
	hands(2, 12, 3);
}

Test(gate, a_waiter_that_leaves_is_skipped)
{
	take(1);
	struct gate_place p2 = comes(2), p3 = comes(3);

	cr_assert_eq(gate_cancel(&view, &p2), GATE_LEFT);
	hands(1, 11, 3);
	is_mine(&p3, 12);
	cr_assert_eq(state_of(2), GATE_RECORD_OUT);
	cr_assert_eq(gen_of(2), 1);
}

Test(gate, when_all_have_left_the_gate_is_free)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	take(1);
	struct gate_place p2 = comes(2), p3 = comes(3);
	cr_assert_eq(gate_cancel(&view, &p3), GATE_LEFT);
	cr_assert_eq(gate_cancel(&view, &p2), GATE_LEFT);
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE);
	cr_assert_eq(word(), gate_word(11, 0, 0, 0));
	cr_assert_eq(state_of(2), GATE_RECORD_OUT);
	cr_assert_eq(state_of(3), GATE_RECORD_OUT);
	cr_assert_eq((uint32_t)space->gates[1].head, 3); /* `head` moved on when record 2 left the queue */
	take(4);
	comes(2); /* record 2 can queue again, because the acquisition count has changed */
}

Test(gate, a_waiter_that_leaves_and_returns_keeps_its_position)
{
	take(1);
	struct gate_place p2 = comes(2), again = gate_space_place(2);

	comes(3);
	cr_assert_eq(gate_cancel(&view, &p2), GATE_LEFT);
	cr_assert_eq(gate_arrive(&view, &again, 500), GATE_WAITS);
	cr_assert_eq(gate_look(&view, &again, true), GATE_SLEEP);
	cr_assert_eq(gate_top(word()), 3);
	hands(1, 11, 2);
	is_mine(&again, 12);
}

Test(gate, a_record_that_left_one_line_is_busy_for_another_gate)
{
	take(1);
	struct gate_place p2 = comes(2), elsewhere = { .gate = 2, .slot = 2, .record = 2 };

	cr_assert_eq(gate_cancel(&view, &p2), GATE_LEFT);
	cr_assert_eq(gate_arrive(&view, &elsewhere, 1), GATE_BUSY);
}

Test(gate, a_grant_that_came_first_is_not_lost_by_leaving)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	take(1);
	struct gate_place p2 = comes(2);
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_WAKE);
	cr_assert_eq(gate_cancel(&view, &p2), GATE_MINE);
	cr_assert_eq(p2.count, 12);
	cr_assert_eq(gate_owner(word()), 2);
}

Test(gate, a_pruned_record_is_busy_until_the_count_moves)
{
	struct gate_place again = gate_space_place(2);

	take(1);
	comes(2);
	space->records[2].state = (uint64_t)GATE_RECORD_OUT << 32 | 11;
	cr_assert_eq(gate_arrive(&view, &again, 1), GATE_BUSY);
	space->gates[1].word = gate_word(12, 0, 3, 0);
	cr_assert_eq(gate_arrive(&view, &again, 1), GATE_WAITS);
}

Test(gate, a_record_that_is_gone_is_busy_as_long_as_it_stands_in_the_line)
{
	struct gate_place p = gate_space_place(2), elsewhere = gate_space_place(2);

	elsewhere.gate = 2;
	take(1);
	comes(2);
	comes(3);
	space->records[2].state = (uint64_t)GATE_RECORD_GONE << 32 | 11;
	/* The process that marked the record GONE has died. The record stays in the queue at any later count. */
	for (uint32_t count = 11; count < 16; count++) {
		space->gates[1].word = gate_word(count, 3, GATE_AGENT, GATE_DIED);
		cr_assert_eq(gate_arrive(&view, &p, 1), GATE_BUSY);
		cr_assert_eq(gate_arrive(&view, &elsewhere, 1), GATE_BUSY);
	}
	space->gates[1].word = gate_word(16, 2, GATE_AGENT, 0); /* record 2 is the newest entry of the queue */
	cr_assert_eq(gate_arrive(&view, &p, 1), GATE_BUSY);
	space->gates[1].word = gate_word(17, 0, 3, 0);
	cr_assert_eq(gate_arrive(&view, &p, 1), GATE_WAITS);
	cr_assert_eq(gen_of(2), 1);
}

Test(gate, counts_go_round)
{
	space->gates[1].word = gate_word(UINT32_MAX, 0, 0, 0);
	cr_assert_eq(take(1), 0);
	struct gate_place p2 = comes(2);
	hands(1, 0, 2);
	is_mine(&p2, 1);
}

/* ---- closing and opening ---- */

static void closing(uint32_t stop_at, uint64_t remote_since_ns, uint64_t stop_ns)
{
	space->terms[1].stop_at = stop_at;
	space->terms[1].remote_since_ns = remote_since_ns;
	space->terms[1].stop_ns = stop_ns;
}

Test(gate, a_free_gate_is_closed_at_once)
{
	uint32_t count;
	bool died;

	cr_assert_eq(gate_close(&view, 1), GATE_DONE);
	cr_assert_eq(word(), gate_word(11, 0, GATE_AGENT, 0));
	cr_assert_not(gate_take(&space->gates[1], 3, &count, &died));
}

Test(gate, a_closing_gate_is_the_agents_when_nobody_waits)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	take(1);
	cr_assert_eq(gate_close(&view, 1), GATE_WAITS);
	cr_assert_not(gate_free(&space->gates[1], 1, 11));
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_TELL);
	cr_assert_eq(word(), gate_word(12, 0, GATE_AGENT, 0));
	cr_assert_not(pass.corrupt);
}

static enum gate_next release_while_closing(uint32_t stop_at, uint64_t remote_since_ns, uint64_t stop_ns)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	setup();
	take(1);
	comes(2); /* session 2 waits from time 102 on */
	closing(stop_at, remote_since_ns, stop_ns);
	cr_assert_eq(gate_close(&view, 1), GATE_WAITS);
	return gate_release(&view, &pass, 1000);
}

Test(gate, a_closing_gate_passes_on_within_its_bounds_only)
{
	cr_assert_eq(release_while_closing(12, 102, 1001), GATE_WAKE);
	cr_assert_eq(release_while_closing(11, 102, 1001), GATE_TELL);
	cr_assert_eq(gate_owner(word()), GATE_AGENT);
	cr_assert_eq(gate_top(word()), 2); /* the waiter stays in the queue */
	cr_assert_eq(release_while_closing(12, 101, 1001), GATE_TELL);
	cr_assert_eq(release_while_closing(12, 102, 1000), GATE_TELL);
}

Test(gate, closing_goes_on_through_a_hand_over)
{
	cr_assert_eq(release_while_closing(12, 102, 1001), GATE_WAKE);
	struct gate_pass pass = { .gate = 1, .slot = 1, .count = 11, .record = 2, .chosen = true };
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE);
	cr_assert_eq(gate_flags(word()), GATE_CLOSING);
}

Test(gate, opening_hands_the_gate_to_the_oldest_or_frees_it)
{
	take(1);
	struct gate_place p2 = comes(2);
	closing(0, 0, 0);
	gate_close(&view, 1);
	struct gate_pass pass = gate_space_pass(1, 11);
	cr_assert_eq(gate_release(&view, &pass, 1), GATE_TELL);

	struct gate_pass open = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &open), GATE_WAKE);
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	is_mine(&p2, 13);
	cr_assert_eq(word(), gate_word(13, 0, 2, 0));

	pass = (struct gate_pass){ .gate = 2, .slot = GATE_AGENT };
	cr_assert_eq(gate_open(&view, &pass), GATE_DONE);
	cr_assert_eq(space->gates[2].word, gate_word(0, 0, 0, 0));
}

Test(gate, a_newcomer_at_the_agents_gate_notifies_the_agent)
{
	struct gate_place p = { .gate = 2, .slot = 3, .record = 3 };

	cr_assert_eq(gate_arrive(&view, &p, 1), GATE_TELL);
	cr_assert_eq(gate_top(space->gates[2].word), 3);
	struct gate_pass prune = gate_agent_pass(&view, 2);
	cr_assert_eq(gate_prune(&view, &prune), GATE_WAITS);
	cr_assert_eq(prune.record, 3);
}

Test(gate, pruning_takes_out_who_left_and_opens_nothing)
{
	struct gate_place p = { .gate = 2, .slot = 3, .record = 3 }, q = { .gate = 2, .slot = 4, .record = 4 };
	struct gate_pass prune;

	gate_arrive(&view, &p, 1);
	gate_arrive(&view, &q, 1);
	cr_assert_eq(gate_cancel(&view, &p), GATE_LEFT);
	prune = gate_agent_pass(&view, 2);
	cr_assert_eq(gate_prune(&view, &prune), GATE_WAITS);
	cr_assert_eq(prune.record, 4);
	cr_assert_eq(state_of(3), GATE_RECORD_OUT);
	cr_assert_eq(gate_cancel(&view, &q), GATE_LEFT);
	prune = gate_agent_pass(&view, 2);
	cr_assert_eq(gate_prune(&view, &prune), GATE_DONE);
	cr_assert_eq(space->gates[2].word, gate_word(1, 0, GATE_AGENT, 0));
}

Test(gate, closing_voids_a_choice_of_before)
{
	struct gate_place p = { .gate = 2, .slot = 3, .record = 3 };
	struct gate_pass open;

	gate_arrive(&view, &p, 1);
	open = gate_agent_pass(&view, 2);
	gate_open(&view, &open);
	/* The spinning waiter got the gate. Undo that, as if the agent had died before it updated the gate's word. */
	space->gates[2].word = gate_word(0, 3, GATE_AGENT, 0);
	cr_assert_eq(gate_close(&view, 2), GATE_DONE);
	cr_assert_eq(gate_look(&view, &p, true), GATE_SLEEP);
	cr_assert_eq(gate_owner(space->gates[2].word), GATE_AGENT);
}

static uint32_t begins(bool died)
{
	uint32_t count = 0;

	cr_assert_eq(gate_begin(&view, 1, died, &count), GATE_DONE);
	return count;
}

Test(gate, a_delegation_begins_with_the_death_that_its_row_tells_and_no_other)
{
	uint32_t count;
	bool died = true;

	space->gates[1].word = gate_word(20, 0, GATE_AGENT, GATE_DIED); /* the flag is left from the previous key */
	cr_assert_eq(begins(false), 21);
	cr_assert_eq(word(), gate_word(21, 0, GATE_AGENT, 0));
	struct gate_pass open = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	cr_assert(gate_take(&space->gates[1], 3, &count, &died));
	cr_assert_not(died);
	cr_assert_eq(count, 22);

	space->gates[1].word = gate_word(30, 0, GATE_AGENT, 0);
	cr_assert_eq(begins(true), 31);
	open = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	cr_assert(gate_take(&space->gates[1], 3, &count, &died));
	cr_assert(died);
}

Test(gate, a_delegation_that_begins_keeps_the_line_and_voids_a_choice_of_before)
{
	take(1);
	struct gate_place p2 = comes(2);
	cr_assert_eq(gate_decline(&view, 1, 1, 11), GATE_TELL);
	struct gate_pass open = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &open), GATE_WAKE); /* the agent dies after this call */
	cr_assert_eq(begins(false), 13);
	cr_assert_eq(begins(false), 14); /* a restarted agent repeats the call */
	cr_assert_eq(gate_look(&view, &p2, true), GATE_SLEEP);
	cr_assert_eq(word(), gate_word(14, 2, GATE_AGENT, 0));
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	cr_assert_eq(gate_owner(word()), GATE_AGENT);
}

Test(gate, nothing_begins_at_a_gate_that_a_session_owns)
{
	uint32_t count = 7;

	take(1);
	cr_assert_eq(gate_begin(&view, 1, true, &count), GATE_LOST);
	cr_assert(gate_free(&space->gates[1], 1, 11));
	cr_assert_eq(gate_begin(&view, 1, true, &count), GATE_LOST);
	cr_assert_eq(word(), gate_word(11, 0, 0, 0));
	cr_assert_eq(count, 7);
}

Test(gate, died_is_reported_to_the_next_owner_and_cleared_by_its_release)
{
	uint32_t count;
	bool died = false;

	space->gates[1].word = gate_word(10, 0, 0, GATE_DIED);
	cr_assert(gate_take(&space->gates[1], 3, &count, &died));
	cr_assert(died);
	struct gate_place p = comes(4);
	hands(3, 11, 4);
	is_mine(&p, 12);
	cr_assert_not(p.died);
	cr_assert_eq(gate_flags(word()), 0);
}

Test(gate, died_is_told_to_who_is_handed_the_agents_gate)
{
	struct gate_place p = { .gate = 2, .slot = 3, .record = 3 };
	struct gate_pass open;

	space->gates[2].word = gate_word(5, 0, GATE_AGENT, GATE_DIED);
	gate_arrive(&view, &p, 1);
	open = gate_agent_pass(&view, 2);
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	cr_assert_eq(gate_look(&view, &p, false), GATE_MINE);
	cr_assert(p.died);
}

/* ---- gate_give() and gate_decline() ---- */

static bool is_given(uint32_t count, uint32_t slot, enum gate_next expected)
{
	bool died = false;

	cr_assert_eq(gate_give(&view, 2, count, slot, &died), expected);
	return died;
}

Test(gate, the_agents_gate_is_given_ahead_of_its_line)
{
	struct gate_place p = { .gate = 2, .slot = 3, .record = 3 };
	struct gate_pass pass = { .gate = 2, .slot = 4, .count = 1 };

	gate_arrive(&view, &p, 1);
	cr_assert_not(is_given(0, 4, GATE_DONE));
	cr_assert_eq(space->gates[2].word, gate_word(1, 3, 4, 0));
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_DONE);
	cr_assert_eq(gate_look(&view, &p, false), GATE_MINE);
	cr_assert_eq(p.count, 2);
}

Test(gate, giving_may_be_said_again_until_the_acquisition_has_ended)
{
	struct gate_pass pass = { .gate = 2, .slot = 4, .count = 6 };

	space->gates[2].word = gate_word(5, 0, GATE_AGENT, GATE_DIED);
	cr_assert(is_given(5, 4, GATE_DONE));
	cr_assert(is_given(5, 4, GATE_DONE));
	cr_assert_eq(space->gates[2].word, gate_word(6, 0, 4, GATE_DIED));
	is_given(5, 3, GATE_LOST); /* a grant can be repeated only to the same session */
	cr_assert_eq(gate_close(&view, 2), GATE_WAITS);
	cr_assert(is_given(5, 4, GATE_DONE)); /* closing has not changed the owner */
	cr_assert_eq(space->gates[2].word, gate_word(6, 0, 4, GATE_DIED | GATE_CLOSING));
	cr_assert_eq(gate_release(&view, &pass, 0), GATE_TELL);
	is_given(5, 4, GATE_LOST);
	cr_assert_eq(space->gates[2].word, gate_word(7, 0, GATE_AGENT, 0));
}

Test(gate, nothing_is_given_after_the_gate_was_closed_again)
{
	cr_assert_eq(gate_close(&view, 2), GATE_DONE);
	is_given(0, 4, GATE_LOST);
	cr_assert_eq(space->gates[2].word, gate_word(1, 0, GATE_AGENT, 0));
}

/* An agent chooses one thread of a session, and dies before its swap. The next agent grants the gate to another thread
 * of that session. gate_close() voids the choice; otherwise both threads would own the gate. */
Test(gate, a_waiter_chosen_before_the_closing_does_not_share_a_later_grant_to_its_session)
{
	struct gate_place p = { .gate = 2, .slot = 7, .record = 8 };
	struct gate_pass open;

	gate_arrive(&view, &p, 1);
	gate_look(&view, &p, true);
	open = gate_agent_pass(&view, 2);
	cr_assert_eq(gate_open(&view, &open), GATE_WAKE);
	cr_assert_eq(gate_close(&view, 2), GATE_DONE);
	is_given(1, 7, GATE_DONE);
	cr_assert_eq(gate_look(&view, &p, true), GATE_SLEEP);
	cr_assert_eq(space->gates[2].word, gate_word(2, 8, 7, 0));
}

Test(gate, declining_leaves_the_queue_and_the_died_flag_to_the_agent)
{
	uint32_t count;
	bool died;

	space->gates[1].word = gate_word(10, 0, 0, GATE_DIED);
	cr_assert(gate_take(&space->gates[1], 3, &count, &died));
	struct gate_place p = comes(4);
	cr_assert_eq(gate_decline(&view, 1, 3, 11), GATE_TELL);
	cr_assert_eq(word(), gate_word(12, 4, GATE_AGENT, GATE_DIED));
	struct gate_pass open = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &open), GATE_WAKE);
	cr_assert_eq(gate_open(&view, &open), GATE_DONE);
	is_mine(&p, 13);
	cr_assert(p.died);
}

Test(gate, declining_needs_the_right_owner_and_count)
{
	take(3);
	cr_assert_eq(gate_decline(&view, 1, 4, 11), GATE_LOST);
	cr_assert_eq(gate_decline(&view, 1, 3, 10), GATE_LOST);
	cr_assert_eq(gate_decline(&view, 9, 3, 11), GATE_LOST);
	cr_assert_eq(word(), gate_word(11, 0, 3, 0));
}

Test(gate, declining_a_closing_gate_gives_it_to_the_agent)
{
	take(3);
	cr_assert_eq(gate_close(&view, 1), GATE_WAITS);
	cr_assert_eq(gate_decline(&view, 1, 3, 11), GATE_TELL);
	cr_assert_eq(word(), gate_word(12, 0, GATE_AGENT, 0));
	cr_assert_eq(gate_decline(&view, 1, 3, 11), GATE_LOST);
}

/* ---- corrupt queues ---- */

static void release_meets_nonsense(void)
{
	struct gate_pass pass = gate_space_pass(1, 11);

	cr_assert_eq(gate_release(&view, &pass, 0), GATE_TELL);
	cr_assert(pass.corrupt);
	cr_assert_eq(gate_owner(word()), GATE_AGENT);
	pass = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &pass), GATE_CORRUPT);
}

static void line_of_three(void)
{
	setup();
	take(1);
	comes(2);
	comes(3);
	comes(4);
	space->gates[1].head = 0;
}

Test(gate, a_line_that_makes_no_sense_is_left_to_the_agent)
{
	line_of_three();
	space->records[3].older = 9; /* links to a record that does not exist */
	release_meets_nonsense();

	line_of_three();
	space->records[2].older = 4; /* makes the queue circular */
	release_meets_nonsense();

	line_of_three();
	space->gates[1].word = gate_word(11, 900, 1, 0);
	release_meets_nonsense();

	line_of_three();
	space->records[2].state = 0; /* marks a queued record as free */
	release_meets_nonsense();

	line_of_three();
	space->slots[2] = 0; /* leaves record 2 without a session */
	release_meets_nonsense();
	space->slots[2] = GATE_AGENT;
	struct gate_pass pass = gate_agent_pass(&view, 1);
	cr_assert_eq(gate_open(&view, &pass), GATE_CORRUPT);
}

Test(gate, a_newcomer_at_a_corrupt_queue_becomes_its_end)
{
	space->gates[1].word = gate_word(11, 900, 1, 0);
	comes(2);
	hands(1, 11, 2);
}

Test(gate, a_record_that_was_written_over_is_pushed_again)
{
	take(1);
	struct gate_place p2 = comes(2);

	space->records[2].state = 0;
	cr_assert_eq(gate_look(&view, &p2, true), GATE_ARRIVE);
	p2.gate = 9;
	cr_assert_eq(gate_arrive(&view, &p2, 1), GATE_LOST);
}
