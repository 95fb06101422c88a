/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the batching of frames: how many frames an acquire and its release take, and that no call waits for a held
 * frame. The clock advances only where a test says so, so an answered call has waited for no timer. */
#define HOSTS 9
#include "tests/tools/paxshmd/agent_rig.h"
#include "shm/table/table.h"

#define KEY "/scratch/climate/run-2041/output/restart/ocean/temperature/level-07/tile-0193.nc"
#define HOP_NS (20 * 1000ull)
#define PAIRS 200u

static const unsigned voter_counts[] = { 3, 5, 7 };
static uint32_t sessions[HOSTS + 1];
static uint16_t observer, stopped; /* the agent of host `stopped` does not run */
static struct frame *unread[4096]; /* frames that wait for host `stopped` */
static unsigned n_unread;
static uint64_t hop_ns;
static unsigned writes; /* simulated write(2) calls: one per link and message delay */

static uint16_t follower(unsigned behind_leader)
{
	return (uint16_t)((leader() - 1 + behind_leader) % n_voters + 1);
}

static void take_turns(uint16_t host)
{
	while (host != stopped && hosts[host].up &&
	       step(&hosts[host], (struct agent_event){ .kind = AGENT_TURN }).again)
		;
}

/* Simulates one message delay. Returns false if no frame was in flight. */
static bool hop(void)
{
	bool is_used[HOSTS + 1][HOSTS + 1] = { 0 };

	for (unsigned host = 1; host <= n_hosts; host++)
		take_turns(host);
	bool travels = queue_first < queue_end;

	now_ns += hop_ns;
	for (unsigned end = queue_end; queue_first < end;) {
		struct frame *f = queue[queue_first++];
		struct agent_event e = { .kind = AGENT_FRAME, .from = f->from, .bytes = f->bytes, .len = f->len };

		writes += !is_used[f->from][f->to];
		is_used[f->from][f->to] = true;
		if (f->to == stopped) {
			cr_assert_lt(n_unread, ARRAY_LEN(unread));
			unread[n_unread++] = f;
			continue;
		}
		if (hosts[f->to].up)
			step(&hosts[f->to], e);
		free(f);
	}
	return travels;
}

static void come_to_rest(void)
{
	while (hop())
		;
}

static void begin(unsigned voters)
{
	free_cluster();
	n_voters = voters;
	observer = (uint16_t)(voters + 1);
	n_window = 64;
	n_log_slots = 1024;
	holds_frames = false;
	ready(voters + 2, 64);
	holds_frames = true;
	for (unsigned host = 1; host <= n_hosts; host++)
		sessions[host] = open_session(&hosts[host], 100u + host);
}

static void ask(uint16_t host, uint32_t op, const char *key, uint32_t flags)
{
	request(&hosts[host], sessions[host], make_request(op, 0, key, flags));
}

static unsigned hops_until_answered(uint16_t host, struct ring_completion *ret)
{
	unsigned hops = 0;

	for (take_turns(host); !answered(&hosts[host], sessions[host], ret); take_turns(host)) {
		cr_assert_lt(hops++, 100, "host %u gets no answer", host);
		hop();
	}
	return hops;
}

static unsigned hops_to_acquire(uint16_t host, const char *key, struct ring_completion *ret)
{
	ask(host, REQUEST_ACQUIRE, key, 0);
	unsigned hops = hops_until_answered(host, ret);

	cr_assert_eq(ret->result, 0);
	return hops;
}

/* Acquires and releases a new key, with the RELEASE in a separate turn. Returns the message delays of the acquire. */
static unsigned pair(uint16_t host)
{
	static unsigned n;
	char key[sizeof(KEY) + 16];
	struct ring_completion c;

	snprintf(key, sizeof(key), KEY ".%u", n++);
	unsigned hops = hops_to_acquire(host, key, &c);

	cr_assert(let_go(&hosts[host], sessions[host], &c));
	take_turns(host);
	return hops;
}

static void expect_pairs(uint16_t host, unsigned hops, unsigned frames)
{
	pass(5);
	hop_ns = HOP_NS;
	pair(host);
	writes = 0;
	for (unsigned i = 0; i < PAIRS; i++)
		cr_assert_leq(pair(host), hops, "pair %u on host %u of %u voters", i, host, n_voters);
	unsigned ms = PAIRS * hops * HOP_NS / NS_PER_MS + 1;

	/* Beyond each pair's frames, allow for the periodic ones of each millisecond: flushes, answers, the feed. */
	cr_expect_leq(writes, PAIRS * frames + ms * (2 * n_voters + 1), "%u frames for host %u of %u voters", writes,
		      host, n_voters);
}

Test(held_frames, with_three_voters_a_pair_takes_as_many_frames_as_its_acquire_takes_hops)
{
	begin(3);
	expect_pairs(leader(), 2, 2);
	expect_pairs(follower(1), 2, 2);
	expect_pairs(follower(2), 2, 2);
	expect_pairs(observer, 3, 3);
}

Test(held_frames, with_more_voters_only_a_majority_hears_of_a_pair_at_once)
{
	for (unsigned voters = 5; voters <= 7; voters += 2) {
		begin(voters);
		expect_pairs(leader(), 2, voters - 1);
		expect_pairs(follower(1), 4, voters + 1);
		expect_pairs(follower(voters - 1), 4, voters + 1);
		expect_pairs(observer, 4, voters + 1);
	}
}

Test(held_frames, observers_that_take_turns_need_three_hops_each)
{
	begin(3);
	pair(observer);
	pair(observer + 1);
	for (unsigned i = 0; i < 10; i++)
		cr_assert_eq(pair((uint16_t)(observer + i % 2)), 3);
}

Test(held_frames, all_voters_have_a_slot_after_a_millisecond)
{
	struct ring_completion c;

	begin(3);
	hops_to_acquire(follower(1), KEY, &c);
	come_to_rest();
	cr_assert_eq(table_find(hosts[leader()].memory.tables, KEY, strlen(KEY)), 0);
	cr_assert_eq(table_find(hosts[follower(2)].memory.tables, KEY, strlen(KEY)), 0);
	now_ns += NS_PER_MS;
	come_to_rest();
	equal_tables();
}

Test(held_frames, held_answers_do_not_fill_the_window)
{
	begin(3);
	for (unsigned i = 0; i < 10 * n_window; i++)
		cr_assert_leq(pair(observer), 4);
}

/* The lock moves between every pair of hosts, while it is idle and while its RELEASE is still held back. */
Test(held_frames, a_lock_moves_between_any_two_hosts)
{
	struct ring_completion c;

	for (unsigned i = 0; i < 2 * ARRAY_LEN(voter_counts); i++) {
		keep_ns = i % 2 * NS_PER_S;
		begin(voter_counts[i / 2]);
		for (unsigned n = 0; n < 2 * n_hosts * n_hosts; n++) {
			uint16_t host = (uint16_t)((n % 2 ? n / 2 : n / 2 / n_hosts) % n_hosts + 1);

			hops_to_acquire(host, KEY, &c);
			cr_assert(let_go(&hosts[host], sessions[host], &c));
			come_to_rest();
		}
	}
}

Test(held_frames, a_voter_hears_with_the_proposal_that_its_idle_lock_is_wanted)
{
	struct ring_completion c;

	keep_ns = NS_PER_S;
	begin(3);
	hops_to_acquire(follower(2), KEY, &c);
	cr_assert(let_go(&hosts[follower(2)], sessions[follower(2)], &c));
	pass(5);
	cr_assert_eq(hops_to_acquire(leader(), KEY, &c), 2);
}

Test(held_frames, the_release_of_a_lock_that_goes_back_and_forth_is_not_held)
{
	struct ring_completion c;

	keep_ns = NS_PER_S;
	begin(3);
	for (unsigned turn = 0; turn < 12; turn++) {
		uint16_t host = (uint16_t)(observer + turn % 2);
		unsigned hops = hops_to_acquire(host, KEY, &c);

		cr_assert(turn < 8 || hops <= 4, "turn %u takes %u hops", turn, hops);
		cr_assert(let_go(&hosts[host], sessions[host], &c));
		come_to_rest();
	}
}

Test(held_frames, a_linearizable_read_on_any_host_finds_a_holder_on_any_other)
{
	struct ring_completion held, c;

	for (unsigned i = 0; i < ARRAY_LEN(voter_counts); i++) {
		begin(voter_counts[i]);
		for (unsigned n = 0; n < n_hosts * n_hosts; n++) {
			uint16_t holder = (uint16_t)(n / n_hosts + 1), reader = (uint16_t)(n % n_hosts + 1);

			hops_to_acquire(holder, KEY, &held);
			ask(reader, REQUEST_HOLDER, KEY, REQUEST_LINEARIZABLE);
			hops_until_answered(reader, &c);
			cr_assert_eq(c.holder_pid, 100u + holder);
			cr_assert(let_go(&hosts[holder], sessions[holder], &held));
			come_to_rest();
		}
	}
}

Test(held_frames, a_holder_query_brings_out_a_held_release)
{
	struct ring_completion c;

	begin(3);
	hops_to_acquire(observer, KEY, &c);
	pass(5);
	cr_assert(let_go(&hosts[observer], sessions[observer], &c));
	come_to_rest();
	cr_assert_neq(table_find(hosts[leader()].memory.tables, KEY, strlen(KEY)), 0);
	ask(follower(2), REQUEST_HOLDER, KEY, 0);
	come_to_rest();
	cr_assert_eq(table_find(hosts[observer].memory.tables, KEY, strlen(KEY)), 0);
}

Test(held_frames, a_host_that_stops_holds_no_release)
{
	begin(3);
	pair(observer);
	step(&hosts[observer], (struct agent_event){ .kind = AGENT_PAUSE });
	come_to_rest();
	cr_assert(agent_may_pause(hosts[observer].agent));
}

Test(held_frames, a_name_reaches_all_voters_at_once)
{
	for (unsigned i = 0; i < ARRAY_LEN(voter_counts); i++) {
		begin(voter_counts[i]);
		ask(follower(1), REQUEST_ACQUIRE, "name", REQUEST_NAME);
		come_to_rest();
		equal_tables();
	}
}

Test(held_frames, a_message_is_not_refused_for_a_grant_that_is_held)
{
	begin(3);
	mailbox_behind(hosts[observer].rings[sessions[observer]])->receives = 1;
	for (unsigned host = 1; host <= n_hosts; host++) {
		struct ring_completion c;

		if (host == observer)
			continue;
		hops_to_acquire(observer, KEY, &c);
		const struct message_place *place = post_to_holder(&hosts[host], sessions[host], KEY);

		come_to_rest();
		cr_assert_eq(message_state(place->word), MESSAGE_ANSWERED);
		cr_assert_neq(place->result, -ESRCH, "host %u", host);
		cr_assert(let_go(&hosts[observer], sessions[observer], &c));
		pass(20);
	}
}

/* ---- followers that fail ---- */

static void continue_stopped(void)
{
	come_to_rest();
	for (unsigned i = 0; i < n_unread; i++)
		queue[queue_end++] = unread[i];
	stopped = 0;
	n_unread = 0;
	come_to_rest();
}

/* Runs `n` pairs of acquire and release. Returns how many acquires had to wait for a timer. */
static unsigned slow_pairs(uint16_t host, unsigned n)
{
	unsigned slow = 0;

	hop_ns = HOP_NS;
	while (n--)
		slow += pair(host) > 4;
	return slow;
}

Test(held_frames, a_stopped_follower_delays_one_acquire)
{
	for (unsigned i = 0; i < 2 * ARRAY_LEN(voter_counts); i++) {
		begin(voter_counts[i / 2]);
		stopped = follower(1);
		cr_assert_eq(slow_pairs(i % 2 ? observer : leader(), PAIRS), 1, "%u voters", n_voters);
		continue_stopped();
	}
}

Test(held_frames, a_follower_that_has_answered_late_is_not_relied_on_for_a_while)
{
	begin(3);
	stopped = follower(1);
	slow_pairs(leader(), PAIRS);
	continue_stopped();
	stopped = follower(1);
	cr_assert_eq(slow_pairs(leader(), 10), 0);
	continue_stopped();
	pass(200);
	expect_pairs(observer, 3, 3);
}

Test(held_frames, a_lost_follower_delays_nothing)
{
	struct ring_completion c;

	for (unsigned lost = 1; lost <= 2; lost++) {
		begin(3);
		hosts[follower(lost)].up = false;
		lose_links(follower(lost));
		pair(leader());
		pair(observer);
		pair(follower(3 - lost));
		ask(leader(), REQUEST_HOLDER, KEY, REQUEST_LINEARIZABLE);
		hops_until_answered(leader(), &c);
	}
}
