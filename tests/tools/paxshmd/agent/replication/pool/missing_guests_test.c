/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a new voter ends a guest that has not linked to it, and how long the id of that guest stays reserved. */
#include "tests/tools/paxshmd/agent/replication/pool/early_end_rig.h"
#include "tools/paxshmd/agent/internal.h"

TestSuite(missing_guests, .init = begin, .fini = free_cluster);

/* Replaces the voter. `guest` stays alive, but does not find the new one. */
static void go_missing(void)
{
	guest->up = false;
	change_voter();
	guest->up = true;
	pass(100);
}

Test(missing_guests, a_release_waits_a_second_for_a_missing_waiter_and_then_passes_it)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(guest);
	wait_for_lock(third);
	go_missing();
	release(holder, sessions[2], &held);
	pass(700);
	cr_assert_not(is_ended());
	pass(300);
	cr_assert(is_granted(third, &grant));
	cr_assert_not(grant.flags & COMPLETION_DIED);
	cr_assert_eq(warnings, 0);
}

Test(missing_guests, a_missing_waiter_that_arrives_meanwhile_gets_the_lock)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(guest);
	wait_for_lock(third);
	go_missing();
	release(holder, sessions[2], &held);
	pass(700);
	link_to(guest, 1);
	pass(100);
	cr_assert(is_granted(guest, &grant));
}

Test(missing_guests, a_missing_waiter_stays_until_it_is_next_and_its_promise_outlasts_voters)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(third);
	wait_for_lock(guest);
	go_missing();
	release(holder, sessions[2], &held);
	cr_assert(is_granted(third, &grant));
	go_missing();
	wait_for_lock(holder);
	pass(3 * SOON_MS);
	cr_assert_not(is_ended());
	release(third, sessions[4], &grant);
	cr_assert(is_granted(holder, &grant));
}

Test(missing_guests, a_missing_waiter_without_a_promise_may_have_the_lock_and_delays_nobody)
{
	struct ring_completion held = contend();

	cr_assert(takes_handoff(&held));
	is_holder_mute = false;
	go_missing();
	acquire(third, sessions[4], "other");
	wait_for_lock(third);
	pass(3 * SOON_MS);
	cr_assert_not(is_ended());
}

Test(missing_guests, a_missing_holder_keeps_its_lease)
{
	acquire(guest, sessions[3], KEY);
	go_missing();
	wait_for_lock(third);
	pass(3 * SOON_MS);
	cr_assert_not(is_ended());
}

Test(missing_guests, a_missing_starter_yields_its_name_to_the_next_job_on_its_node)
{
	struct ring_request take = make_request(REQUEST_ACQUIRE, 0, STARTER_NAME_PREFIX "1000/node1", REQUEST_NAME);
	struct ring_completion grant;

	ask(guest, take);
	go_missing();
	ask(third, take);
	pass(SOON_MS);
	cr_assert(is_granted(third, &grant));
}

Test(missing_guests, each_arrival_and_each_write_gives_the_missing_guests_more_time)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY);

	wait_for_lock(guest);
	third->up = false;
	go_missing();
	third->up = true;
	release(holder, sessions[2], &held);
	pass(700);
	link_to(third, 1);
	pass(900);
	agent_journal_written(voter->agent, 500 * NS_PER_MS);
	pass(500);
	cr_assert_not(is_ended());
	pass(200);
	cr_assert(is_ended());
}

Test(missing_guests, slots_wait_for_three_seconds_at_most)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(guest);
	third->up = false;
	go_missing();
	third->up = true;
	pass(3000);
	link_to(third, 1);
	release(holder, sessions[2], &held);
	acquire(third, sessions[4], "other");
	pass(SOON_MS);
	link_to(guest, 1);
	pass(100);
	cr_assert(is_granted(guest, &grant));
}

Test(missing_guests, a_pause_of_the_voter_does_not_use_up_those_three_seconds)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(guest);
	wait_for_lock(third);
	go_missing();
	pass(3000);
	agent_exclude_journal_wait(voter->agent, 3 * NS_PER_S);
	release(holder, sessions[2], &held);
	pass(500);
	cr_assert_not(is_ended());
	pass(SOON_MS);
	cr_assert(is_granted(third, &grant));
}

Test(missing_guests, the_end_of_another_guest_does_not_let_a_held_release_through)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY), grant;

	wait_for_lock(guest);
	wait_for_lock(third);
	wait_for_lock(fourth);
	go_missing();
	release(holder, sessions[2], &held);
	pass(200);
	cut_off(5);
	pass(SOON_MS);
	cr_assert(is_granted(third, &grant));
}

static void ask_to_share(struct host *h, uint32_t permits)
{
	struct ring_request r = make_request(permits ? REQUEST_PERMIT : REQUEST_ACQUIRE, 0, KEY, 0);

	r.mode = LOCK_MODE_PR;
	r.limit = permits;
	ask(h, r);
}

Test(missing_guests, a_missing_waiter_for_a_permit_stays_until_it_is_next)
{
	struct ring_completion held, grant;

	ask_to_share(holder, 1);
	cr_assert(is_granted(holder, &held));
	ask_to_share(third, 1);
	ask_to_share(guest, 1);
	go_missing();
	ask(holder, (struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = held.claim });
	cr_assert(is_granted(third, &grant));
	pass(SOON_MS);
	cr_assert_not(is_ended());
	ask(third, (struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = grant.claim });
	cr_assert(is_ended());
}

Test(missing_guests, a_missing_reader_behind_another_reader_is_in_the_way)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY);

	ask_to_share(third, 0);
	ask_to_share(guest, 0);
	go_missing();
	release(holder, sessions[2], &held);
	pass(SOON_MS);
	cr_assert(is_ended());
}

Test(missing_guests, a_conversion_to_shared_does_not_admit_a_missing_reader)
{
	struct command c = { .kind = COMMAND_CONVERT, .host = 2, .key_len = sizeof(KEY) - 1, .key = KEY };

	acquire(holder, sessions[2], KEY);
	ask_to_share(guest, 0);
	go_missing();
	missing_guests_mark_in_way(voter->agent, &c);
	pass(SOON_MS);
	cr_assert(is_ended());
}

Test(missing_guests, a_missing_waiter_stays_behind_one_that_has_made_no_promise)
{
	acquire_and_release(third, sessions[4], "other");
	acquire(holder, sessions[2], "other"); /* so `third` has just released a lock */
	struct ring_completion held = acquire(holder, sessions[2], KEY);

	wait_for_lock(third);
	wait_for_lock(guest);
	third->up = false;
	go_missing();
	release(holder, sessions[2], &held);
	pass(SOON_MS);
	cr_assert_not(is_ended());
}

Test(missing_guests, a_journal_has_room_for_a_note_and_a_promise_of_every_guest)
{
	struct agent *a = voter->agent;

	for (uint16_t host = HOSTS + 1; host < HOSTS_MAX; host++) {
		tables_host(a->tables, host)->incarnation = 1;
		a->leases.hosts[host] = (struct host_lease){ .incarnation = 1, .is_noted = true };
		a->early_end.links[host].incarnation = 1;
	}
	batch.offset = 0;
	write_step(voter);
	cr_assert_leq(batch.offset, agent_journal_room(a));
	cr_assert_eq(read_in_new_voter(), 0);
	cr_assert(guest_ignores_handoffs(voter->agent, HOSTS_MAX - 1, 1));
	cr_assert(agent_reserves_host_id(voter->agent, HOSTS_MAX - 1));
}

Test(missing_guests, a_promise_alone_costs_no_write)
{
	contend();
	uint64_t size = batch.offset;

	pass(SOON_MS);
	cr_assert_eq(batch.offset, size);
}

/* ---- the id of an ended guest ---- */

static void end_missing_waiter(void)
{
	struct ring_completion held = acquire(holder, sessions[2], KEY);

	wait_for_lock(guest);
	go_missing();
	release(holder, sessions[2], &held);
	pass(SOON_MS);
	cr_assert(is_ended());
}

/* Lets a voter serve for five seconds, in which a job takes a lock, and then replaces it. */
static void serve_one_job(void)
{
	pass(5000);
	struct ring_completion held = acquire(holder, sessions[2], "other");

	release(holder, sessions[2], &held);
	go_missing();
}

Test(missing_guests, an_ended_waiter_keeps_its_id_for_a_lease_however_often_the_voter_moves)
{
	end_missing_waiter();
	for (unsigned voters = 0; voters < 4; voters++) {
		cr_assert(agent_reserves_host_id(voter->agent, 3));
		serve_one_job();
	}
	serve_one_job();
	cr_assert_not(agent_reserves_host_id(voter->agent, 3));
}

Test(missing_guests, an_ended_waiter_queues_again_at_a_later_voter)
{
	struct ring_completion grant;

	end_missing_waiter();
	go_missing();
	link_to(guest, 1);
	pass(SOON_MS);
	cr_assert(is_granted(guest, &grant));
}

Test(missing_guests, a_guest_whose_link_has_closed_reserves_no_id)
{
	cr_assert(ends_when_cut_off());
	cr_assert_not(agent_reserves_host_id(voter->agent, 3));
	go_missing();
	cr_assert_not(agent_reserves_host_id(voter->agent, 3));
}

Test(missing_guests, a_reserved_id_costs_no_write)
{
	end_missing_waiter();
	uint64_t size = batch.offset;

	pass(25000);
	cr_assert_not(agent_reserves_host_id(voter->agent, 3));
	cr_assert_eq(batch.offset, size);
}
