/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which observers get a slot at once, and when the others get it. Only the tests advance the clock. */
#include "lib/convention/starter_name.h"
#include "shm/state/host_table.h"
#include "tests/tools/paxshmd/feed_rig.h"

static void ready_under_load(void)
{
	ready_with_observers(0);
	use_up_rounds();
}

Test(feed, a_rare_slot_reaches_all_hosts_at_once)
{
	ready_with_observers(0);
	pairs_at(4, 2);
	equal_tables();
}

Test(feed, under_load_unconcerned_hosts_get_the_slots_after_a_pause)
{
	ready_under_load();
	pairs_at(4, 10);
	cr_assert_not(lags(4));
	cr_assert_eq(slots_sent[leader()][5], 0);
	pass(10); /* wait for the feed's next round: it pauses 1 ms per observer */
	finish_round();
	equal_tables();
	cr_assert_eq(slots_sent[leader()][5], 20);
}

Test(feed, the_leader_wakes_for_the_next_round)
{
	ready_under_load();
	pairs_at(4, 1);
	cr_assert_leq(step(&hosts[leader()], (struct agent_event){ .kind = AGENT_TURN }).wake_at_ns,
		      now_ns + (HOSTS - 3) * NS_PER_MS);
}

Test(feed, a_round_begins_before_its_slots_leave_the_log)
{
	ready_under_load();
	pairs_at(4, LOG_SLOTS);
	cr_assert_gt(applied(5) + ROUND_SLOTS, applied(leader()));
	cr_assert_eq(fetches[5], 0);
}

Test(feed, a_heartbeat_makes_no_host_fetch_what_is_held_back)
{
	ready_under_load();
	for (unsigned i = 0; i < 150; i++) {
		pairs_at(4, 1);
		pass(5);
	}
	for (uint16_t host = FIRST_OBSERVER; host <= HOSTS; host++)
		cr_assert_eq(fetches[host], 0, "host %u", host);
}

Test(feed, a_heartbeat_repairs_a_lost_round)
{
	ready_under_load();
	is_cut[leader()][5] = true;
	pairs_at(4, 1);
	pass(20);
	is_cut[leader()][5] = false;
	cr_assert(lags(5));
	pass(900);
	equal_tables();
}

Test(feed, a_holder_hears_at_once_that_its_idle_lock_is_wanted)
{
	struct ring_completion c;

	keep_ns = 10 * NS_PER_S;
	ready_with_observers(0);
	acquire_and_release(&hosts[5], sessions[5], "k");
	for (unsigned i = 0; !lags(HOSTS); i++)
		acquire(&hosts[1], sessions[1], (char[]){ (char)('A' + i), 0 });
	ask(6, REQUEST_ACQUIRE, "k", 0);
	cr_assert_eq(result_at(6, &c), 0);
	cr_assert(lags(7));
}

/* A recall does not help here, because it applies only to an idle lock. */
Test(feed, a_holder_hears_at_once_that_its_held_lock_is_wanted)
{
	ready_under_load();
	acquire(&hosts[4], sessions[4], "k");
	ask(5, REQUEST_ACQUIRE, "k", 0);
	cr_assert_not(lags(4));
	cr_assert(lags(7));
}

Test(feed, the_next_holder_and_the_first_waiter_hear_of_a_grant_at_once)
{
	ready_under_load();
	struct ring_completion c = acquire(&hosts[4], sessions[4], "k");

	for (uint16_t host = 5; host <= 7; host++)
		ask(host, REQUEST_ACQUIRE, "k", 0);
	cr_assert(lags(4), "only the first waiter concerns the holder");
	release(&hosts[4], sessions[4], &c);
	cr_assert_not(lags(5));
	cr_assert_eq(result_at(5, &c), 0);
	cr_assert_not(lags(6));
	cr_assert(lags(7));
}

/* Readers get no direct hand-off, so the feed must send them the slot of their grant at once. */
Test(feed, readers_hear_of_their_grant_at_once)
{
	ready_under_load();
	struct ring_completion c = acquire(&hosts[4], sessions[4], "k");
	struct ring_request read = make_request(REQUEST_ACQUIRE, 0, "k", 0);

	read.mode = LOCK_MODE_PR;
	for (uint16_t host = 5; host <= 6; host++) {
		request(&hosts[host], sessions[host], read);
		finish_round();
	}
	release(&hosts[4], sessions[4], &c);
	for (uint16_t host = 5; host <= 6; host++) {
		cr_assert_not(lags(host));
		cr_assert_eq(result_at(host, &c), 0);
	}
	cr_assert(lags(7));
}

Test(feed, a_name_reaches_all_hosts_at_once)
{
	ready_under_load();
	acquire_and_release(&hosts[4], sessions[4], "lock");
	ask(4, REQUEST_ACQUIRE, "name", REQUEST_NAME);
	equal_tables();
}

Test(feed, a_starters_name_waits_for_the_next_round)
{
	ready_under_load();
	ask(4, REQUEST_ACQUIRE, STARTER_NAME_PREFIX "1/host4", REQUEST_NAME);
	cr_assert_not(lags(4));
	cr_assert(lags(5));
}

static void leave(uint16_t host)
{
	step(&hosts[host], (struct agent_event){ .kind = AGENT_LEAVE });
	finish_round();
	cr_assert_not(host_table_alive(hosts[leader()].memory.tables, host));
}

Test(feed, the_end_of_a_host_without_names_waits_for_the_next_round)
{
	ready_with_observers(0);
	ask(4, REQUEST_ACQUIRE, "name", REQUEST_NAME);
	use_up_rounds();
	leave(6);
	cr_assert_eq(slots_sent[leader()][5], 0);
}

Test(feed, the_end_of_a_host_with_a_name_reaches_all_hosts_at_once)
{
	ready_with_observers(0);
	ask(4, REQUEST_ACQUIRE, "name", REQUEST_NAME);
	hosts[4].up = false;
	for (unsigned ms = 0; host_table_alive(hosts[leader()].memory.tables, 4); ms++) {
		cr_assert_lt(ms, 60000);
		now_ns += NS_PER_MS;
		pairs_at(leader(), 1); /* keep up the load, so that the feed stays rate-limited */
	}
	cr_assert_not(host_table_alive(hosts[5].memory.tables, 4));
}

Test(feed, a_new_leader_reaches_all_hosts_at_once)
{
	ready_under_load();
	pairs_at(4, 3);
	move_leader();
	equal_tables();
}

Test(feed, a_linearizable_read_does_not_wait_for_the_next_round)
{
	struct ring_completion c;

	ready_under_load();
	acquire(&hosts[4], sessions[4], "k");
	ask(5, REQUEST_HOLDER, "k", REQUEST_LINEARIZABLE);
	cr_assert_eq(result_at(5, &c), 0);
	cr_assert_eq(c.holder_pid, 104);
}

Test(feed, a_host_that_asks_the_former_holder_gets_the_slots_that_it_lacks)
{
	ready_with_observers(0);
	struct ring_completion c = acquire(&hosts[4], sessions[4], "k");

	use_up_rounds();
	release(&hosts[4], sessions[4], &c);
	cr_assert(lags(5));
	ask(5, REQUEST_HOLDER, "k", 0);
	cr_assert_not(lags(5));
}

/* Sends one message to the lock's holder, as the library does, and returns its result. */
static int send_to_holder(uint16_t host, const char *key)
{
	const struct message_place *place = post_to_holder(&hosts[host], sessions[host], key);

	finish_round();
	cr_assert_eq(message_state(place->word), MESSAGE_ANSWERED);
	return place->result;
}

Test(feed, a_message_finds_a_holder_whose_grant_is_held_back)
{
	ready_under_load();
	mailbox_behind(hosts[4].rings[sessions[4]])->receives = 1;
	acquire(&hosts[4], sessions[4], "k");
	cr_assert_eq(send_to_holder(5, "free"), -ESRCH);
	cr_assert(lags(5));
	cr_assert_eq(send_to_holder(5, "k"), MESSAGE_MOVED, "the library sends again then");
	cr_assert_eq(send_to_holder(5, "k"), 0);
}

Test(feed, a_voter_without_a_vote_gets_each_slot_at_once)
{
	ready_with_observers(0);
	uint16_t voter = leader() % 3 + 1;
	struct wire_hello hello = agent_hello(hosts[voter].agent);

	hello.votes = false;
	step(&hosts[leader()], (struct agent_event){ .kind = AGENT_LINK_UP, .from = voter, .hello = &hello });
	use_up_rounds();
	pairs_at(4, 3);
	cr_assert_eq(slots_sent[leader()][voter], 6);
	cr_assert_eq(slots_sent[leader()][6], 0);
}

static void fetch_last_slot(uint16_t host)
{
	struct paxos_message m = { .kind = PAXOS_FETCH, .slot = applied(leader()) };
	unsigned char frame[256];
	int len = wire_put_paxos(frame, sizeof(frame), &m);

	cr_assert_gt(len, 0);
	step(&hosts[leader()],
	     (struct agent_event){ .kind = AGENT_FRAME, .from = host, .bytes = frame, .len = (size_t)len });
}

Test(feed, a_repeated_fetch_is_answered_once)
{
	ready_under_load();
	for (unsigned i = 0; i < 10; i++)
		for (uint16_t host = FIRST_OBSERVER; host <= HOSTS; host++)
			fetch_last_slot(host);
	settle();
	for (uint16_t host = FIRST_OBSERVER; host <= HOSTS; host++)
		cr_assert_eq(slots_sent[leader()][host], 1, "host %u", host);
}

Test(feed, each_turn_answers_the_fetch_of_another_observer_and_asks_for_the_next_turn)
{
	ready_under_load();
	for (unsigned turns = 1; turns <= HOSTS - FIRST_OBSERVER + 1; turns++) {
		unsigned answered = 0;

		for (uint16_t host = FIRST_OBSERVER; host <= HOSTS; host++)
			fetch_last_slot(host);
		cr_assert(step(&hosts[leader()], (struct agent_event){ .kind = AGENT_TURN }).again);
		deliver_all();
		for (uint16_t host = FIRST_OBSERVER; host <= HOSTS; host++)
			answered += slots_sent[leader()][host] == 1;
		cr_assert_eq(answered, turns);
	}
}

Test(feed, the_fetch_of_a_voter_does_not_wait_for_a_turn)
{
	ready_under_load();
	uint16_t follower = leader() % 3 + 1;

	fetch_last_slot(follower);
	deliver_all();
	cr_assert_eq(slots_sent[leader()][follower], 1);
}
