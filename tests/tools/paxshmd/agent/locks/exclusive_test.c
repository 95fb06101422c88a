/* SPDX-License-Identifier: Apache-2.0 */
/* Tests exclusive locks at their gates: the agent opens a delegated lock to sessions, keeps it idle, and revokes it. */
#define _GNU_SOURCE /* for the register names in step.h */
#include "tests/tools/paxshmd/agent_rig.h"

#include "tests/shm/step.h"

#define KEEP_MS 2000u

static void keeping(unsigned n, uint32_t rows)
{
	keep_ns = KEEP_MS * NS_PER_MS;
	ready(n, rows);
}

static uint32_t rows_used(void)
{
	return hosts[1].memory.tables->agreed.rows_used;
}

Test(exclusive, a_released_lock_stays_and_its_next_use_asks_nobody)
{
	keeping(3, 64);
	struct host *h = &hosts[2];
	uint32_t a = open_session(h, 1), b = open_session(h, 2);
	struct ring_completion first = acquire(h, a, "k"), second;
	uint64_t applied = h->memory.tables->agreed.applied;

	release(h, a, &first);
	cr_assert_eq(rows_used(), 1);
	cr_assert(take(h, b, first.gate, &second));
	cr_assert_eq(second.token, first.token + 1);
	cr_assert_eq(second.serial, first.serial);
	release(h, b, &second);
	cr_assert_eq(h->memory.tables->agreed.applied, applied, "nobody was asked");
}

Test(exclusive, a_lock_that_nobody_uses_any_more_is_given_back)
{
	keeping(3, 64);
	struct host *h = &hosts[2];
	uint32_t a = open_session(h, 1);
	struct ring_completion c = acquire(h, a, "k"), other;

	release(h, a, &c);
	for (int i = 0; i < 4; i++) {
		pass(KEEP_MS / 2);
		cr_assert(take(h, a, c.gate, &c), "it is used now and then");
		release(h, a, &c);
	}
	pass(3 * KEEP_MS);
	cr_assert_eq(rows_used(), 0);
	cr_assert_not(take(h, a, c.gate, &other), "the gate is the agent's");
	cr_assert_eq(h->memory.tables->evictions, 1);
}

Test(exclusive, another_host_gets_what_is_only_kept)
{
	keeping(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2);
	struct ring_completion kept = acquire(&hosts[1], a, "k"), c, again;

	release(&hosts[1], a, &kept);
	c = acquire(&hosts[2], b, "k");
	cr_assert_gt(c.token, kept.token);
	cr_assert_not(take(&hosts[1], a, kept.gate, &again));
	cr_assert_eq(hosts[1].memory.tables->revocations, 1);
	/* If the lock is in use, the other host waits only until its holder releases it. */
	request(&hosts[1], a, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	cr_assert_not(answered(&hosts[1], a, &again));
	release(&hosts[2], b, &c);
	cr_assert(answered(&hosts[1], a, &again));
	cr_assert_eq(again.result, 0);
}

Test(exclusive, a_try_of_another_host_gets_what_is_only_kept_and_not_what_is_owned)
{
	keeping(3, 64);
	uint32_t a = open_session(&hosts[1], 71), b = open_session(&hosts[2], 2);
	struct ring_completion c = acquire(&hosts[1], a, "k"), answer;

	request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 0, "k", REQUEST_TRY));
	pass(100);
	cr_assert(answered(&hosts[2], b, &answer));
	cr_assert_eq(answer.result, -EBUSY);
	cr_assert_eq(answer.holder_pid, 71);
	cr_assert_eq(answer.holder_token, c.token);
	release(&hosts[1], a, &c);
	request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 0, "k", REQUEST_TRY));
	pass(100);
	cr_assert(answered(&hosts[2], b, &answer));
	cr_assert_eq(answer.result, 0);
}

Test(exclusive, nobody_holds_what_is_only_kept)
{
	keeping(3, 64);
	uint32_t a = open_session(&hosts[1], 71);
	struct ring_completion c = acquire(&hosts[1], a, "k"), answer;

	release(&hosts[1], a, &c);
	for (int i = 1; i <= 3; i++) {
		uint32_t s = open_session(&hosts[i], 5);

		request(&hosts[i], s, make_request(REQUEST_HOLDER, 0, "k", REQUEST_LINEARIZABLE));
		pass(100);
		cr_assert(answered(&hosts[i], s, &answer), "host %d", i);
		cr_assert_eq(answer.result, -ESRCH);
	}
	cr_assert(take(&hosts[1], a, c.gate, &c), "asking takes nothing away");
}

Test(exclusive, a_lock_that_is_mostly_taken_away_is_given_back_at_once)
{
	keeping(3, 64);
	uint32_t s[3] = { 0, open_session(&hosts[1], 1), open_session(&hosts[2], 2) };
	struct ring_completion c;

	for (int turn = 0; turn < 6; turn++) {
		struct host *h = &hosts[1 + turn % 2];

		c = acquire(h, s[1 + turn % 2], "k");
		release(h, s[1 + turn % 2], &c);
	}
	cr_assert_eq(rows_used(), 0, "nobody keeps it any more");
	/* The lock is kept idle again once one host has used it several times in a row. */
	for (int turn = 0; turn < 3; turn++) {
		c = acquire(&hosts[1], s[1], "k");
		release(&hosts[1], s[1], &c);
	}
	cr_assert_eq(rows_used(), 1);
}

/* Requests as many locks as fit into a ring at once. Returns how many were granted. */
static uint32_t acquire_many(struct host *h, uint32_t s, uint32_t from, struct ring_completion got[RING_REQUESTS])
{
	uint32_t done = 0;
	char key[16];

	for (uint32_t call = 0; call < RING_REQUESTS; call++) {
		snprintf(key, sizeof(key), "key %u", from + call);
		request(h, s, make_request(REQUEST_ACQUIRE, call, key, 0));
	}
	for (int turn = 0; turn < 3; turn++)
		step(h, (struct agent_event){ .kind = AGENT_TURN });
	while (done < RING_REQUESTS && answered(h, s, &got[done]))
		cr_assert_eq(got[done++].result, 0);
	return done;
}

static uint32_t acquire_and_keep(struct host *h, uint32_t s, uint32_t from)
{
	struct ring_completion got[RING_REQUESTS];
	uint32_t done = acquire_many(h, s, from, got);

	for (uint32_t i = 0; i < done; i++)
		cr_assert(let_go(h, s, &got[i]));
	return done;
}

Test(exclusive, of_many_kept_locks_a_few_at_a_time_are_given_back)
{
	n_claims = 16384;
	keeping(1, 32768);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1), done = 0;

	while (done < 14000)
		done += acquire_and_keep(h, s, done);
	uint64_t before = h->memory.tables->evictions, most = 0;
	for (unsigned ms = 0; ms < 3 * KEEP_MS; ms += 5) {
		now_ns += 5 * NS_PER_MS;
		step(h, (struct agent_event){ .kind = AGENT_TURN });
		most = MAX(most, h->memory.tables->evictions - before);
		before = h->memory.tables->evictions;
	}
	cr_assert_leq(most, 512);
	cr_assert_geq(before, done, "and all of them within two rounds");
}

Test(exclusive, kept_locks_give_way_when_a_host_has_no_room_for_another)
{
	n_claims = 8;
	keeping(1, 4096);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1);

	for (unsigned i = 0; i < 2000; i++) {
		char key[16];

		snprintf(key, sizeof(key), "key %u", i);
		acquire_and_release(h, s, key);
	}
	cr_assert_geq(h->memory.tables->evictions, 2000 - 8 - 1024);
}

Test(exclusive, who_finds_no_room_again_and_again_does_not_make_the_agent_look_at_every_lock_each_time)
{
	enum { LOCKS = 4096 };
	static struct ring_completion held[LOCKS + RING_REQUESTS];
	struct ring_completion c;

	n_claims = LOCKS;
	keeping(1, 2 * LOCKS);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1), done = 0;
	while (done < LOCKS)
		done += acquire_many(h, s, done, &held[done]);
	/* The first request fails, because no idle lock can be evicted. After one release, the second must wait. */
	request(h, s, make_request(REQUEST_ACQUIRE, 0, "another", 0));
	step(h, (struct agent_event){ .kind = AGENT_TURN });
	cr_assert(answered(h, s, &c));
	cr_assert_eq(c.result, -ENOSPC);
	cr_assert(let_go(h, s, &held[LOCKS / 2]));
	request(h, s, make_request(REQUEST_ACQUIRE, 0, "another", 0));
	struct agent_actions actions = step(h, (struct agent_event){ .kind = AGENT_TURN });
	cr_assert_eq(h->rings[s]->request_head + 1, h->rings[s]->request_tail, "the request waits in its ring");
	cr_assert_leq(actions.wake_at_ns, now_ns + NS_PER_MS);
	pass(10);
	cr_assert(answered(h, s, &c));
	cr_assert_eq(c.result, 0, "%d", c.result);

	request(h, s, make_request(REQUEST_ACQUIRE, 0, "one too many", 0));
	pass(20);
	cr_assert(answered(h, s, &c));
	cr_assert_eq(c.result, -ENOSPC);
}

Test(exclusive, kept_locks_give_way_when_the_cluster_has_no_room_for_another)
{
	keeping(3, 8);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2);
	struct ring_completion c;

	for (char key[2] = "a"; key[0] <= 'f'; key[0]++)
		acquire_and_release(&hosts[1], a, key);
	for (char key[2] = "A"; key[0] <= 'H'; key[0]++) {
		request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 0, key, 0));
		pass(400);
		cr_assert(answered(&hosts[2], b, &c));
		cr_assert_eq(c.result, 0, "%s: %d", key, c.result);
	}
	request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 0, "I", 0));
	pass(2000);
	cr_assert(answered(&hosts[2], b, &c));
	cr_assert_eq(c.result, -ENOSPC, "all are owned");
}

Test(exclusive, who_stands_in_line_is_asked_for_and_gets_it)
{
	keeping(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[1], 2), far = open_session(&hosts[2], 3);
	struct ring_completion c = acquire(&hosts[1], a, "k"), theirs;
	struct gate_place second = stand(&hosts[1], b, c.gate);

	cr_assert_not(has_come(&hosts[1], &second));
	release(&hosts[1], a, &c);
	cr_assert(has_come(&hosts[1], &second), "handed on");
	/* Now another host holds the lock, and a session arrives at the closed gate. */
	release(&hosts[1], b, &(struct ring_completion){ .gate = c.gate, .count = second.count });
	theirs = acquire(&hosts[2], far, "k");
	request(&hosts[1], a, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	c.gate = 1; /* the key has a new host lock, which takes the first free gate */
	struct gate_place third = stand(&hosts[1], b, c.gate);
	request(&hosts[1], a, (struct ring_request){ .op = REQUEST_CANCEL, .call = CALL_NONE, .cancelled_call = 0, .reason = -ETIMEDOUT });
	settle();
	cr_assert_not(has_come(&hosts[1], &third));
	release(&hosts[2], far, &theirs);
	settle();
	cr_assert(has_come(&hosts[1], &third));
	cr_assert_eq(gate_owner_of(&hosts[1], c.gate), b);
}

Test(exclusive, who_stands_at_a_gate_that_has_become_another_keys_is_sent_away)
{
	ready(1, 64); /* a cluster of one host that keeps no idle locks */
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2);
	struct ring_completion c = acquire(h, a, "k");
	struct gate_view v = gates_of(h);

	release(h, a, &c);
	struct gate_place p = stand(h, b, c.gate); /* queues at the key's former gate */
	settle();
	cr_assert_eq(gate_look(&v, &p, false), GATE_ARRIVE);
	cr_assert_neq(tables_terms(h->memory.tables, c.gate)->serial, c.serial);
	struct ring_completion other = acquire(h, a, "another");
	cr_assert_eq(other.gate, c.gate);
	cr_assert_neq(other.serial, c.serial);
}

Test(exclusive, the_end_of_the_tokens_brings_a_new_delegation)
{
	n_range = 4;
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1);
	uint64_t token = 0;

	for (int i = 0; i < 40; i++) {
		struct ring_completion c = acquire(h, s, "k");

		cr_assert_gt(c.token, token);
		token = c.token;
		release(h, s, &c);
	}
}

Test(exclusive, a_death_is_told_to_the_next_owner_and_what_was_kept_stays)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t dead = open_session(h, 1), heir = open_session(h, 2);
	struct ring_completion first = acquire(h, dead, "a"), second = acquire(h, dead, "b"), c;
	uint64_t applied = h->memory.tables->agreed.applied;

	step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = dead });
	settle();
	cr_assert(h->closed[dead]);
	cr_assert(take(h, heir, first.gate, &c));
	cr_assert_eq(c.flags, COMPLETION_DIED);
	release(h, heir, &c);
	cr_assert(take(h, heir, first.gate, &c));
	cr_assert_eq(c.flags, 0, "told once");
	cr_assert(take(h, heir, second.gate, &c));
	cr_assert_eq(c.flags, COMPLETION_DIED);
	cr_assert_eq(h->memory.tables->agreed.applied, applied, "no command was needed");
	cr_assert_eq(h->memory.tables->deaths, 2);
}

Test(exclusive, who_dies_before_it_says_that_it_let_go_keeps_no_other_host_waiting)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[2], 2);
	struct ring_completion held = acquire(&hosts[1], a, "k"), c;
	struct gate_view v = gates_of(&hosts[1]);
	struct gate_pass p = { .gate = held.gate, .slot = a, .count = held.count };
	enum gate_next next;

	request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	pass(5000); /* by now the agent rechecks the gate only rarely */
	cr_assert_not(answered(&hosts[2], b, &c));
	while ((next = gate_release(&v, &p, now_ns)) == GATE_AGAIN)
		;
	cr_assert_eq(next, GATE_TELL, "and is killed before it tells");
	step(&hosts[1], (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = a });
	settle();
	cr_assert(answered(&hosts[2], b, &c), "the end of the session tells, no timer");
	cr_assert_eq(c.result, 0);
}

Test(exclusive, the_slot_of_a_dead_waiter_is_free_at_once_and_its_record_when_it_has_left_the_queue)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t holder = open_session(h, 1), dead = open_session(h, 2);
	struct ring_completion held = acquire(h, holder, "k");
	struct gate_view v = gates_of(h);

	stand(h, dead, held.gate);
	step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = dead });
	settle();
	cr_assert_eq(open_session(h, 3), dead);
	struct gate_place next = { .gate = held.gate, .slot = dead, .record = waiter_of(h, dead) };

	cr_assert_eq(gate_arrive(&v, &next, now_ns), GATE_BUSY, "the queue still leads to the record");
	release(h, holder, &held);
	cr_assert_eq(gate_owner_of(h, held.gate), 0, "the next session of the slot was handed the lock");
	cr_assert_eq(gate_arrive(&v, &next, now_ns), GATE_MINE);
}

Test(exclusive, a_choice_that_a_killed_agent_left_half_made_is_void_when_the_lock_goes_back)
{
	ready(3, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2), last = open_session(h, 3), far = open_session(&hosts[2], 4);
	struct ring_completion held = acquire(h, a, "k"), c;
	struct gate_place second = stand(h, b, held.gate), third = stand(h, last, held.gate);
	struct gate_view v = gates_of(h);

	cr_assert_eq(gate_look(&v, &third, true), GATE_SLEEP);
	now_ns += NS_PER_MS;
	request(&hosts[2], far, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	cr_assert(let_go(h, a, &held));
	cr_assert(has_come(h, &second));
	cr_assert_eq(gate_decline(&v, held.gate, b, second.count), GATE_TELL);
	/* The lock need not go back yet. The agent picks the third waiter, and dies before it swaps the word. */
	struct gate_pass opening = gate_agent_pass(&v, held.gate);
	cr_assert_eq(gate_open(&v, &opening), GATE_WAKE);
	agent_free(h->agent);
	now_ns += 20 * NS_PER_MS; /* by the restart, the lock is due to go to the other host */
	start_agent(h);
	link_all(h);
	pass(100);
	cr_assert(answered(&hosts[2], far, &c));
	cr_assert_eq(c.result, 0);
	cr_assert_not(has_come(h, &third), "it would own the gate of a lock that another host has");
}

Test(exclusive, for_many_that_die_together_those_they_may_have_chosen_are_looked_for_once)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t alive = open_session(h, 1), dead[SLOTS];
	struct gate_record *r = &gates_of(h).records[waiter_of(h, alive)];

	for (unsigned i = 1; i < SLOTS; i++)
		dead[i] = open_session(h, 1 + i);
	acquire(h, dead[1], "k");
	r->state = (uint64_t)GATE_RECORD_CHOSEN << 32 | 7;
	for (unsigned i = 1; i < SLOTS; i++)
		step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = dead[i] });
	settle();
	for (unsigned i = 1; i < SLOTS; i++)
		cr_assert(h->closed[dead[i]]);
	cr_assert_eq(r->bell, 1);
}

/* The agent must clean up after dead holders in batches, and yield between them, because programs need its core. */
Test(exclusive, the_locks_of_the_dead_are_repaired_a_bite_a_turn)
{
	const uint32_t batch = 128;
	struct ring_completion got[RING_REQUESTS];

	n_claims = 2048;
	keeping(1, 2048);
	struct host *h = &hosts[1];
	uint32_t dead = open_session(h, 1), locks = 0, repaired = 0, turns = 0;
	struct agent_actions actions = { .again = true };

	while (locks < 1000)
		locks += acquire_many(h, dead, locks, got);
	cr_assert_not(step(h, (struct agent_event){ .kind = AGENT_TURN }).tidies);
	cr_assert(step(h, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = dead }).tidies);
	for (; !h->closed[dead]; turns++) {
		actions = step(h, (struct agent_event){ .kind = AGENT_TURN });
		cr_assert_leq(h->memory.tables->repairs - repaired, batch);
		cr_assert(h->closed[dead] || (actions.again && actions.tidies));
		repaired = (uint32_t)h->memory.tables->repairs;
	}
	cr_assert_eq(repaired, locks);
	cr_assert_geq(turns, locks / batch);
	cr_assert_not(actions.tidies);
}

Test(exclusive, a_session_closed_in_order_leaves_no_death_behind)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1), heir = open_session(h, 2);
	struct ring_completion c = acquire(h, s, "k");
	uint32_t gate = c.gate;

	request(h, s, (struct ring_request){ .op = REQUEST_CLOSE });
	settle();
	cr_assert(answered(h, s, &c));
	cr_assert_eq(c.result, 0);
	cr_assert(take(h, heir, gate, &c));
	cr_assert_eq(c.flags, 0);
}

Test(exclusive, words_written_over_are_put_right)
{
	keeping(3, 64);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1);
	struct ring_completion c = acquire(h, s, "k"), other = acquire(h, s, "l");
	struct gate_view v = gates_of(h);

	v.gates[c.gate].word = gate_word(~0u, 0xffff, 4000, 0xf);    /* an invalid holder and queue position */
	v.gates[other.gate].word = gate_word(3, 0xfffe, 0xfff, 0x1); /* held by the agent, with an invalid queue */
	tell(h, s, c.gate);
	tell(h, s, other.gate);
	settle();
	cr_assert_gt(h->memory.tables->nonsense, 0);
	cr_assert_not(h->fatals);
	acquire(h, s, "k");
	acquire(h, s, "l");
	uint32_t far = open_session(&hosts[2], 2);
	release(h, s, &(struct ring_completion){ .gate = c.gate, .count = gate_count(v.gates[c.gate].word) });
	acquire(&hosts[2], far, "k");
}

Test(exclusive, a_damaged_queue_is_cut_before_a_request_gets_the_lock)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1);
	struct ring_completion c = acquire(h, s, "k");

	request(h, open_session(h, 2), make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	gates_of(h).records[stand(h, open_session(h, 3), c.gate).record].older = UINT64_MAX;
	release(h, s, &c);
	cr_assert_eq(gate_top(gates_of(h).gates[c.gate].word), 0);
}

/* A restarted agent checks all gates in one step. If that killed it, every following agent would die too. */
Test(exclusive, who_writes_over_every_gate_of_a_large_host_does_not_end_its_agent)
{
	n_claims = 200000; /* so many that no idle lock is evicted */
	keeping(1, 200000);
	struct host *h = &hosts[1];
	uint32_t s = open_session(h, 1), done = 0;

	while (done < 140000)
		done += acquire_and_keep(h, s, done);
	for (uint32_t gate = 1; gate <= done; gate++)
		gates_of(h).gates[gate].word = gate_word(7, 0, 4000, 0);
	agent_free(h->agent);
	start_agent(h);
	h->lines = 0;
	for (int turn = 0; turn < 3; turn++)
		step(h, (struct agent_event){ .kind = AGENT_TURN });
	cr_assert_geq(h->memory.tables->nonsense, done);
	cr_assert_lt(h->lines, 100, "each step says a little");
	cr_assert_not(h->fatals);
}

/* ---- a faulty program that keeps overwriting a gate ---- */

static struct {
	void (*write)(unsigned long n);
	struct gate_view view;
	uint32_t gate, record, slot, count;
	bool endless;
} faulty;

static void counts_on_free(unsigned long n)
{
	faulty.view.gates[faulty.gate].word = gate_word((uint32_t)n, 0, 0, 0);
}

static void counts_on_closed(unsigned long n)
{
	faulty.view.gates[faulty.gate].word = gate_word((uint32_t)n, 0, GATE_AGENT, 0);
}

static void owned_by_nobody(unsigned long n)
{
	(void)n;
	faulty.view.gates[faulty.gate].word = gate_word(7, 0, 4000, 0);
}

static void moves_the_line(unsigned long n)
{
	faulty.view.records[faulty.record].state = (n & 0xffffffu) << 36 | (uint64_t)GATE_RECORD_SLEEP << 32;
	faulty.view.records[faulty.record].gate = faulty.gate;
	faulty.view.gates[faulty.gate].head = 0;
	faulty.view.gates[faulty.gate].word = gate_word(7, faulty.record, GATE_AGENT, 0);
}

/* Runs after each instruction of the single-stepped agent, and makes one write of the faulty program. */
static void write_again(unsigned long n)
{
	faulty.write(n);
	faulty.endless = n > 500000;
	if (faulty.endless)
		step_end();
}

static void one_turn(void)
{
	struct agent_event e = { .kind = AGENT_TURN, .now_ns = now_ns };

	agent_step(hosts[1].agent, &e);
}

/* The test is skipped under ASan and make coverage, whose instructions would be counted too. */
#if defined(__SANITIZE_ADDRESS__) || defined(COVERAGE)
#define COUNTS_STEPS 0
#else
#define COUNTS_STEPS STEP_WORKS
#endif

static void is_not_waited_for(void (*write)(unsigned long n))
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2);
	struct ring_completion c = acquire(h, a, "k");

	release(h, a, &c);
	faulty.gate = c.gate;
	faulty.record = waiter_of(h, b);
	faulty.view = gates_of(h);
	faulty.write = write;
	write(7);
	request(h, a, make_request(REQUEST_ACQUIRE, 1, "k", 0));
	tell(h, a, c.gate);
	if (!COUNTS_STEPS)
		return;
	step_through(one_turn, write_again);
	cr_assert_not(faulty.endless);
	faulty.view.records[faulty.record].state = 0;
	pass(2000);
	cr_assert(answered(h, a, &c), "and when it is over all goes on");
	cr_assert_eq(c.result, 0);
	cr_assert_not(h->fatals);
}

Test(exclusive, who_writes_a_free_gate_all_the_time_is_not_waited_for)
{
	is_not_waited_for(counts_on_free);
}

Test(exclusive, who_writes_a_closed_gate_all_the_time_is_not_waited_for)
{
	is_not_waited_for(counts_on_closed);
}

Test(exclusive, who_writes_an_owner_all_the_time_is_not_waited_for)
{
	is_not_waited_for(owned_by_nobody);
}

Test(exclusive, who_writes_a_line_all_the_time_is_not_waited_for)
{
	is_not_waited_for(moves_the_line);
}

Test(exclusive, a_suspended_host_opens_nothing_until_it_is_renewed)
{
	keeping(3, 64);
	uint32_t a = open_session(&hosts[1], 1), b = open_session(&hosts[1], 2);
	struct ring_completion c = acquire(&hosts[1], a, "k");
	struct gate_place p = stand(&hosts[1], b, c.gate);
	struct gate_view v = gates_of(&hosts[1]);

	hosts[2].up = hosts[3].up = false;
	pass(1500);
	/* Act as a session whose lease has expired: it declines its acquisition, and hands the gate to the agent. */
	cr_assert_eq(gate_decline(&v, c.gate, a, c.count), GATE_TELL);
	tell(&hosts[1], a, c.gate);
	pass(500);
	cr_assert_not(has_come(&hosts[1], &p));
	hosts[2].up = hosts[3].up = true;
	pass(1000);
	cr_assert(has_come(&hosts[1], &p));
}

Test(exclusive, who_waited_when_the_machine_was_put_to_sleep_is_no_younger_for_it)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t a = open_session(h, 1), b = open_session(h, 2), late = open_session(h, 3);
	struct ring_completion held = acquire(h, a, "k"), c;

	request(h, b, make_request(REQUEST_ACQUIRE, 0, "k", 0));
	settle();
	now_ns += NS_PER_MS;
	struct gate_place p = stand(h, late, held.gate);
	const uint64_t slept_ns = 3600 * NS_PER_S; /* longer than the host's uptime */
	now_ns += slept_ns;
	cr_assert(let_go(h, a, &held));
	for (int turn = 0; turn < 10; turn++)
		step(h, (struct agent_event){ .kind = AGENT_TURN, .suspended_ns = slept_ns });
	cr_assert(answered(h, b, &c));
	cr_assert_eq(c.result, 0);
	cr_assert_not(has_come(h, &p));
}

/* Simulates programs that arrive during the agent's sweep: the gate's word changes for a while, and then stays. */
static void changes_for_a_while(unsigned long n)
{
	faulty.view.gates[faulty.gate].word = gate_word(faulty.count, 0, faulty.slot, n & 1 ? GATE_DIED : 0);
	if (n > 40000)
		step_end();
}

static void session_goes(void)
{
	agent_step(hosts[1].agent, &(struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = faulty.slot, .now_ns = now_ns });
	one_turn();
}

Test(exclusive, a_gate_that_changes_while_it_is_swept_is_not_left_to_the_dead)
{
	keeping(1, 64);
	struct host *h = &hosts[1];
	uint32_t dead = open_session(h, 1), heir = open_session(h, 2);
	struct ring_completion first = acquire(h, dead, "a"), second = acquire(h, dead, "b"), c;

	faulty.view = gates_of(h);
	faulty.gate = first.gate;
	faulty.slot = dead;
	faulty.count = first.count;
	if (!STEP_WORKS)
		return;
	step_through(session_goes, changes_for_a_while);
	settle();
	cr_assert(take(h, heir, first.gate, &c));
	cr_assert_eq(c.flags, COMPLETION_DIED);
	cr_assert(take(h, heir, second.gate, &c));
	cr_assert_eq(c.flags, COMPLETION_DIED);
}
