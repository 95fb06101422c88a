/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of locks that are delegated to this host. Its sessions acquire them and pass them on at the gate. A session
 * that finds an acquisition invalid returns the gate to the agent. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <unistd.h>

#include "shm/atom.h"
#include "shm/gate/gate_wait.h"
#include "shm/sys.h"
#include "tests/lib/two_sessions.h"

TestSuite(local_lock, .init = start, .fini = stop, .timeout = 60);

static int acquire(paxshm_lock_handle *l)
{
	return paxshm_lock_acquire(l, NULL, NULL);
}

static int acquire_as(paxshm_lock_handle *l, uint32_t flags, uint32_t mode, uint32_t no_quorum, uint64_t ms,
		      struct paxshm_grant *grant)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.flags = flags;
	how.mode = mode;
	how.no_quorum = no_quorum;
	how.deadline_ns = ms ? paxshm_deadline_ms(ms) : 0;
	return paxshm_lock_acquire(l, &how, grant);
}

struct waiter {
	pthread_t thread;
	paxshm_lock_handle *lock;
	struct paxshm_grant grant;
	uint32_t no_quorum;
	int rc;
};

static void *waiter_main(void *context)
{
	struct waiter *w = context;

	w->rc = acquire_as(w->lock, 0, 0, w->no_quorum, 0, &w->grant);
	return NULL;
}

static void waiter_start(struct waiter *w, paxshm_lock_handle *l)
{
	w->lock = l;
	w->grant = (struct paxshm_grant)PAXSHM_INIT(w->grant);
	cr_assert_eq(pthread_create(&w->thread, NULL, waiter_main, w), 0);
	testbed_until_waiting("k", 1);
}

static int waiter_end(struct waiter *w)
{
	pthread_join(w->thread, NULL);
	return w->rc;
}

static struct gate_terms *terms(void)
{
	return tables_terms(testbed.tables, testbed_gate("k"));
}

/* Returns the index of an entry in a gate's wait queue whose thread sleeps, or 0 if there is none. */
static uint32_t sleeper(void)
{
	for (uint32_t i = 1; i <= testbed.view.n_records; i++)
		if (gate_record_state(atom_load_acquire(&testbed.view.records[i].state)) == GATE_RECORD_SLEEP)
			return i;
	return 0;
}

/* ---- without the agent ---- */

Test(local_lock, what_the_host_has_is_acquired_without_the_agent_and_tokens_rise)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *l = warm(ours);
	uint64_t token = TESTBED_SAW(last_token);

	testbed_pause(true);
	for (int i = 0; i < 100; i++) {
		cr_assert_eq(paxshm_lock_acquire(l, NULL, &grant), 0);
		cr_assert_eq(grant.token, ++token);
		cr_assert_eq(grant.flags, 0);
		cr_assert_eq(paxshm_lock_check(l), 0);
		cr_assert_eq(paxshm_lock_release(l), 0);
	}
	cr_expect_leq(atom_load_relaxed(&gate()->since_ns), sys_now_ns());
	cr_expect_neq(atom_load_relaxed(&gate()->since_ns), 0);
	testbed_pause(false);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	cr_expect_eq(TESTBED_SAW(requests), 1, "and nothing else was asked");
}

Test(local_lock, another_session_finds_the_gate_in_the_tables)
{
	warm(ours);
	testbed_pause(true);
	cr_expect_eq(acquire(handle(theirs)), 0);
	cr_expect_eq(testbed_owner("k"), 2);
	testbed_pause(false);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

Test(local_lock, by_key_it_needs_no_agent_either)
{
	warm(ours);
	testbed_pause(true);
	for (int i = 0; i < 10; i++) {
		cr_assert_eq(paxshm_lock(ours, "k"), 0);
		cr_assert_eq(paxshm_unlock(ours, "k"), 0);
	}
	testbed_pause(false);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

Test(local_lock, a_queued_waiter_is_handed_the_lock_while_the_agent_is_away)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	uint64_t token = testbed_token("k");
	testbed_pause(true);
	waiter_start(&w, handle(theirs));
	cr_assert_neq(sleeper(), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(w.grant.token, token + 1);
	cr_expect_eq(w.grant.flags, 0);
	cr_expect_eq(testbed_owner("k"), 2);
	cr_expect_eq(atom_load_relaxed(&gate()->handed), 1);
	cr_expect_eq(paxshm_lock_release(w.lock), 0);
	cr_expect_eq(acquire(l), 0);
	testbed_pause(false);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

/* ---- PAXSHM_NOWAIT and deadlines ---- */

Test(local_lock, nowait_names_the_owner_from_memory)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *l = warm(ours);

	cr_assert_eq(acquire(l), 0);
	cr_expect_eq(acquire_as(handle(theirs), PAXSHM_NOWAIT, 0, 0, 0, &grant), -EBUSY);
	cr_expect_eq(grant.holder.host_id, ALPHA);
	cr_expect_str_eq(grant.holder.host, "alpha");
	cr_expect_eq(grant.holder.pid, (uint32_t)getpid());
	cr_expect_eq(grant.holder.start_time, testbed_start_time());
	cr_expect_eq(grant.holder.session, 1);
	cr_expect_eq(grant.holder.token, testbed_token("k"));
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

/* Lets a wait of session `theirs` time out, and pretends that it did so at `when_ns`. Returns its gate record. */
static uint32_t they_left(paxshm_lock_handle *l, uint64_t when_ns)
{
	cr_expect_eq(acquire_as(l, 0, 0, 0, 20, NULL), -ETIMEDOUT);
	uint32_t left = gate_top(atom_load_acquire(&gate()->word));

	cr_assert_neq(left, 0);
	for (unsigned i = 0; i < GATE_RECORDS_EACH; i++)
		theirs->waits.left_ns[i] = when_ns;
	return left;
}

Test(local_lock, a_deadline_ends_the_wait_and_an_immediate_retry_keeps_its_position)
{
	paxshm_lock_handle *l = warm(ours), *again = handle(theirs);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	uint32_t left = they_left(again, sys_now_ns() + 10 * NS_PER_S);
	waiter_start(&w, again);
	cr_expect_eq(sleeper(), left);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

Test(local_lock, a_late_retry_queues_behind_newer_waiters)
{
	paxshm_lock_handle *l = warm(ours), *again = handle(theirs);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	uint32_t left = they_left(again, 1);
	waiter_start(&w, again);
	cr_expect_neq(sleeper(), left);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
}

Test(local_lock, hand_overs_are_counted_for_the_lock_and_for_the_host)
{
	paxshm_lock_handle *l = warm(ours);
	struct paxshm_status st = PAXSHM_INIT(st);
	struct waiter w = { 0 };
	uint64_t of_lock = atom_load_relaxed(&gate()->handed);

	cr_assert_eq(paxshm_status(ours, 0, &st), 0);
	uint64_t of_host = st.handovers;
	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
	cr_assert_eq(paxshm_status(ours, 0, &st), 0);
	cr_expect_eq(st.handovers, of_host + 1);
	cr_expect_eq(atom_load_relaxed(&gate()->handed), of_lock + 1);
}

Test(local_lock, a_place_that_is_left_does_not_get_the_lock)
{
	paxshm_lock_handle *l = warm(ours);

	cr_assert_eq(acquire(l), 0);
	cr_expect_eq(acquire_as(handle(theirs), 0, 0, 0, 10, NULL), -ETIMEDOUT);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(testbed_owner("k"), 0);
	cr_expect_eq(acquire_as(l, PAXSHM_NOWAIT, 0, 0, 0, NULL), 0);
}

/* A sleeping waiter also polls once a second. Without the wake-up, 100 rounds would exceed the suite's time limit. */
Test(local_lock, cancel_wakes_who_sleeps_in_a_line)
{
	struct waiter w = { 0 };

	cr_assert_eq(acquire(handle(ours)), 0);
	for (int i = 0; i < 100; i++) {
		waiter_start(&w, handle(theirs));
		paxshm_cancel(theirs);
		cr_assert_eq(waiter_end(&w), -ECANCELED);
	}
	cr_expect_eq(theirs->waits.used[0], 0);
}

Test(local_lock, without_a_place_to_wait_the_agent_is_asked)
{
	struct waiter w = { 0 };
	paxshm_session *s = testbed_open(1000);
	paxshm_lock_handle *l = warm(ours);

	for (uint32_t i = 1; i <= GATE_RECORDS_EACH; i++)
		tables_slots(testbed.tables)[(s->slot - 1) * GATE_RECORDS_EACH + i] = 0;
	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(s));
	cr_expect_eq(sleeper(), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
	paxshm_close(s);
}

Test(local_lock, more_threads_than_places_all_get_their_turn)
{
	enum { MANY = GATE_RECORDS_EACH + 6 };
	paxshm_lock_handle *l = warm(ours);
	static struct waiter w[MANY];

	cr_assert_eq(acquire(l), 0);
	for (unsigned i = 0; i < MANY; i++) {
		waiter_start(&w[i], handle(theirs));
		testbed_until_waiting("k", i + 1);
	}
	cr_expect_eq(TESTBED_SAW(acquires), 1 + MANY - GATE_RECORDS_EACH);
	cr_expect_eq(paxshm_lock_release(l), 0);
	for (unsigned got = 0; got < MANY; usleep(200))
		for (unsigned i = 0; i < MANY; i++)
			if (w[i].lock && pthread_tryjoin_np(w[i].thread, NULL) == 0) {
				cr_assert_eq(w[i].rc, 0);
				cr_assert_eq(paxshm_lock_release(w[i].lock), 0);
				w[i].lock = NULL;
				got++;
			}
	cr_expect_eq(theirs->waits.used[0], 0);
}

Test(local_lock, stamps_of_a_lock_that_must_be_waited_for_are_the_agents)
{
	paxshm_lock_handle *l = warm(ours);

	cr_expect_eq(acquire_as(l, PAXSHM_STAMPS, 0, 0, 0, NULL), 0, "free: nothing to tell");
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	cr_expect_eq(acquire_as(handle(theirs), PAXSHM_STAMPS, 0, 0, 20, NULL), -ETIMEDOUT);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
	cr_expect_eq(TESTBED_SAW(last_acquire.flags), REQUEST_STAMPS);
}

/* ---- no quorum ---- */

Test(local_lock, without_a_lease_return_does_not_join_a_line)
{
	cr_assert_eq(acquire(warm(ours)), 0);
	testbed_lose_quorum();
	cr_expect_eq(acquire_as(handle(theirs), 0, 0, PAXSHM_RETURN, 0, NULL), -ENETUNREACH);
}

Test(local_lock, a_waiter_that_needs_a_quorum_leaves_the_queue_when_the_lease_ends)
{
	struct waiter w = { .no_quorum = PAXSHM_RETURN };

	cr_assert_eq(acquire(warm(ours)), 0);
	waiter_start(&w, handle(theirs));
	cr_assert_neq(sleeper(), 0);
	testbed_lose_quorum();
	cr_expect_eq(waiter_end(&w), -ENETUNREACH);
}

/* A waiter that gives up without a quorum (PAXSHM_RETURN) must keep waiting if the agent has merely closed the gate. */
Test(local_lock, a_waiter_that_needs_a_quorum_keeps_its_position_while_there_is_one)
{
	struct waiter w = { .no_quorum = PAXSHM_RETURN };
	paxshm_lock_handle *l = warm(ours);

	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	unsigned asked = TESTBED_SAW(acquires);
	testbed_pause(true);
	testbed_close_gate("k");
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_assert_eq(gate_owner(atom_load_acquire(&gate()->word)), GATE_AGENT);
	usleep(1200 * 1000); /* long enough for the waiter's poll, once a second */
	cr_expect_neq(sleeper(), 0);
	testbed_pause(false);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(TESTBED_SAW(acquires), asked);
}

/* ---- a grant for which nobody waits any more ---- */

/* Returns a session whose acquire gave up on a paused agent. The agent has granted that request since. */
static paxshm_session *granted_late(paxshm_lock_handle **ret)
{
	paxshm_session *s = testbed_open(50);

	*ret = handle(s);
	testbed_pause(true);
	cr_assert_eq(acquire_as(*ret, 0, 0, 0, 20, NULL), -ENOTCONN);
	testbed_pause(false);
	testbed_until_owner("k", 3);
	return s;
}

Test(local_lock, a_retry_does_not_wait_for_its_own_late_grant, .timeout = 60)
{
	paxshm_lock_handle *l;
	paxshm_session *s = granted_late(&l);

	cr_expect_eq(acquire_as(l, 0, 0, 0, 3000, NULL), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(paxshm_close(s), 0);
}

Test(local_lock, a_try_is_not_refused_because_of_its_own_late_grant, .timeout = 60)
{
	paxshm_lock_handle *l;
	paxshm_session *s = granted_late(&l);

	cr_expect_eq(acquire_as(l, PAXSHM_NOWAIT, 0, 0, 0, NULL), 0);
	cr_expect_eq(paxshm_close(s), 0);
}

Test(local_lock, a_retry_succeeds_if_its_late_grant_is_seen_after_the_gate, .timeout = 60)
{
	struct waiter w = { 0 };
	paxshm_session *s = granted_late(&w.lock);
	uint32_t *tail = &s->rings->completion_tail;

	testbed_lock();
	cr_assert_eq(atom_load_acquire(tail), 1u);
	atom_store_release(tail, 0u);
	testbed_unlock();
	waiter_start(&w, w.lock);
	atom_store_release(tail, 1u);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(paxshm_close(s), 0);
}

/* ---- invalid acquisitions ---- */

Test(local_lock, an_acquisition_without_a_lease_goes_back_to_the_agent)
{
	paxshm_lock_handle *l = warm(ours);

	testbed_lose_quorum();
	cr_expect_eq(acquire_as(l, 0, 0, PAXSHM_RETURN, 0, NULL), -ENETUNREACH);
	testbed_until(&testbed.gates, 1);
	cr_expect_eq(gate_owner(atom_load_acquire(&gate()->word)), GATE_AGENT);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
}

Test(local_lock, a_hand_over_without_a_lease_goes_back_to_the_agent)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	testbed_cut_off();
	cr_expect_eq(paxshm_lock_release(l), -ENETUNREACH);
	testbed_until(&testbed.acquires, 2);
	cr_expect_eq(TESTBED_SAW(gates), 1);
	testbed_lease(NEVER);
	cr_expect_eq(waiter_end(&w), 0);
}

/* Fills the session's request ring, so that the session can send nothing while the agent is paused. */
static void fill_ring(paxshm_session *s)
{
	struct ring_request request = { .op = REQUEST_GATE, .call = CALL_NONE, .gate = testbed_gate("k") };

	while (ring_push(s->rings, &request))
		;
}

Test(local_lock, what_does_not_count_is_given_back_within_the_deadline_when_there_is_no_room_to_tell_it, .timeout = 60)
{
	paxshm_session *s = testbed_open(50);
	paxshm_lock_handle *l = warm(s);

	testbed_pause(true);
	fill_ring(s);
	testbed_lease(0);
	cr_expect_eq(acquire_as(l, 0, 0, 0, 20, NULL), -ETIMEDOUT);
	cr_expect_eq(gate_owner(atom_load_acquire(&gate()->word)), GATE_AGENT);
	testbed_lease(NEVER);
	testbed_pause(false);
	testbed_until(&testbed.gates, RING_REQUESTS);
	paxshm_lock_handle *other;
	cr_assert_eq(paxshm_lock_ref(s, "j", 1, &other), 0);
	cr_expect_eq(acquire(other), 0);
	testbed_until(&testbed.gates, RING_REQUESTS + 1); /* the acquire of "j" has also sent the unsent request */
	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(paxshm_close(s), 0);
}

Test(local_lock, a_gate_of_another_key_is_left_alone_and_the_agent_asked)
{
	paxshm_lock_handle *l = warm(ours);
	const struct gate *moved = move_gate();
	uint64_t word = atom_load_acquire(&moved->word);

	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 3);
	cr_expect_eq(atom_load_acquire(&moved->word), word);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 3, "and remembered anew");
}

Test(local_lock, a_waiter_leaves_a_queue_that_was_for_another_key)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	atom_store_seq_cst(&terms()->serial, terms()->serial + 1);
	gate_ring(&testbed.view, sleeper());
	testbed_until(&testbed.acquires, 2);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(waiter_end(&w), 0);
}

Test(local_lock, beyond_the_range_of_tokens_the_agent_is_asked)
{
	paxshm_lock_handle *l = warm(ours);

	atom_store_relaxed(&terms()->range, testbed_token("k") - terms()->base + 2);
	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
	cr_expect_eq(TESTBED_SAW(gates), 1);
}

Test(local_lock, a_gate_that_another_life_opened_does_not_count)
{
	paxshm_lock_handle *l = warm(ours);

	atom_store_relaxed(&terms()->incarnation, testbed.incarnation - 1ull);
	cr_expect_eq(acquire(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
	cr_expect_eq(TESTBED_SAW(gates), 1);
}

/* ---- death and loss ---- */

Test(local_lock, a_waiter_learns_that_the_owner_died)
{
	struct waiter w = { 0 };

	cr_assert_eq(acquire(warm(theirs)), 0);
	waiter_start(&w, handle(ours));
	testbed_session_dies(2);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(w.grant.flags, PAXSHM_OWNER_DIED);
	cr_expect_eq(paxshm_lock_release(w.lock), 0);
	w.grant.flags = 99;
	cr_expect_eq(paxshm_lock_acquire(w.lock, NULL, &w.grant), 0);
	cr_expect_eq(w.grant.flags, 0, "once");
}

Test(local_lock, a_death_is_not_forgotten_by_who_gives_the_lock_back_unused)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *l = warm(ours);

	cr_assert_eq(acquire(handle(theirs)), 0);
	testbed_session_dies(2);
	cr_assert_eq(testbed_owner("k"), 0);
	testbed_lease(0);
	cr_expect_eq(acquire_as(l, 0, 0, PAXSHM_RETURN, 0, &grant), -ENETUNREACH);
	testbed_until(&testbed.gates, 2);
	testbed_lease(NEVER);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, &grant), 0);
	cr_expect_eq(grant.flags, PAXSHM_OWNER_DIED);
}

Test(local_lock, what_the_gate_says_is_not_ours_is_lost)
{
	paxshm_lock_handle *l = warm(ours);
	struct gate_terms now;

	cr_assert_eq(acquire(l), 0);
	now = *terms();
	testbed_session_dies(1); /* the agent cleans up as if this session had ended */
	cr_assert_eq(now.serial, terms()->serial);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	cr_expect_eq(acquire(l), -ESTALE);
	cr_expect_eq(paxshm_lock_release(l), -ESTALE);
	cr_expect_eq(acquire(l), 0);
}

Test(local_lock, a_life_that_ends_takes_lock_and_line_along)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	testbed_down();
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	testbed_up();
	testbed_lease(NEVER);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(paxshm_lock_release(l), -ESTALE);
	cr_expect_eq(paxshm_lock_check(w.lock), 0);
}

Test(local_lock, a_session_that_was_ended_waits_no_more)
{
	struct waiter w = { 0 };

	cr_assert_eq(acquire(warm(ours)), 0);
	waiter_start(&w, handle(theirs));
	testbed_lock();
	atom_store_release(&testbed.sessions[2].rings->closed, (uint32_t)EPROTO);
	testbed_session_dies(2);
	gate_ring(&testbed.view, GATE_RECORDS_EACH + 1);
	testbed_unlock();
	cr_expect_eq(waiter_end(&w), -ENOTCONN);
	cr_expect_eq(acquire(handle(theirs)), -ENOTCONN);
}

/* ---- closing ---- */

Test(local_lock, a_release_to_the_agent_tells_it)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	cr_assert_eq(acquire(l), 0);
	waiter_start(&w, handle(theirs));
	testbed_close_gate("k");
	cr_expect_eq(TESTBED_SAW(gates), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	testbed_until(&testbed.gates, 1);
	cr_expect_eq(waiter_end(&w), 0, "opened again, to its line");
}

Test(local_lock, a_lock_that_went_to_another_host_comes_back_through_the_agent)
{
	paxshm_lock_handle *l = warm(ours);
	struct waiter w = { 0 };

	testbed_hold("k");
	waiter_start(&w, l);
	cr_expect_eq(sleeper(), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
	testbed_free("k");
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(w.grant.token, TESTBED_SAW(last_token));
}

/* ---- shared ---- */

Test(local_lock, the_first_reader_asks_the_agent_and_a_writer_waits_for_all)
{
	paxshm_lock_handle *a = handle(ours), *b = handle(theirs);
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	struct waiter w = { 0 };

	warm(ours);
	testbed_close_gate("k");
	cr_assert_eq(acquire_as(a, 0, PAXSHM_PR, 0, 0, &grant), 0);
	cr_expect_eq(TESTBED_SAW(last_acquire.mode), PAXSHM_PR);
	cr_assert_eq(acquire_as(b, 0, PAXSHM_PR, 0, 0, NULL), 0, "both");
	cr_expect_eq(acquire_as(handle(ours), PAXSHM_NOWAIT, 0, 0, 0, NULL), -EBUSY);
	waiter_start(&w, handle(theirs));
	cr_expect_eq(paxshm_lock_check(a), 0);
	cr_expect_eq(paxshm_lock_release(a), 0);
	cr_expect_eq(paxshm_lock_check(a), -ESTALE);
	testbed_until(&testbed.releases, 1);
	cr_expect_eq(paxshm_lock_release(b), 0);
	cr_expect_eq(waiter_end(&w), 0);
	cr_expect_eq(TESTBED_SAW(releases), 1, "the second reader needed no agent");
}

Test(local_lock, a_shared_owner_enters_again_shared_and_not_exclusively)
{
	struct paxshm_grant grant = PAXSHM_INIT(grant);
	paxshm_lock_handle *l = handle(ours);

	cr_assert_eq(acquire_as(l, 0, PAXSHM_PR, 0, 0, NULL), 0);
	cr_expect_eq(acquire_as(l, 0, PAXSHM_PR, 0, 0, &grant), 0);
	cr_expect_eq(grant.flags, PAXSHM_REENTERED);
	cr_expect_eq(acquire(l), -EDEADLK);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(TESTBED_SAW(releases), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	testbed_until(&testbed.releases, 1);
	cr_assert_eq(acquire(l), 0, "now it may");
	cr_expect_eq(acquire_as(l, 0, PAXSHM_PR, 0, 0, &grant), 0, "exclusive is more");
	cr_expect_eq(grant.flags, PAXSHM_REENTERED);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(testbed_owner("k"), 1);
}

Test(local_lock, a_shared_grant_without_a_lease_goes_back_by_its_claim)
{
	testbed_lease(0);
	cr_expect_eq(acquire_as(handle(ours), 0, PAXSHM_PR, PAXSHM_RETURN, 0, NULL), -ENETUNREACH);
	testbed_until(&testbed.releases, 1);
	testbed_lease(NEVER);
	cr_expect_eq(acquire_as(handle(theirs), PAXSHM_NOWAIT, 0, 0, 0, NULL), 0);
}

Test(local_lock, a_reader_without_a_lease_does_not_join_the_readers_of_its_host)
{
	paxshm_lock_handle *l = handle(theirs);

	cr_assert_eq(acquire_as(handle(ours), 0, PAXSHM_PR, 0, 0, NULL), 0);
	cr_assert(acquire_as(l, 0, PAXSHM_PR, 0, 0, NULL) == 0 && paxshm_lock_release(l) == 0);
	cr_assert_eq(TESTBED_SAW(acquires), 1, "with a lease, it needs no agent");
	testbed_lease(0);
	cr_expect_eq(acquire_as(l, 0, PAXSHM_PR, PAXSHM_RETURN, 0, NULL), -ENETUNREACH);
}

/* ---- queries ---- */

Test(local_lock, a_lock_that_the_host_keeps_is_nobodys)
{
	struct paxshm_who who = PAXSHM_INIT(who);

	warm(ours);
	cr_expect_eq(paxshm_holder(ours, "k", 1, 0, &who), -ESRCH);
	cr_expect_eq(TESTBED_SAW(holders), 0);
	cr_assert_eq(acquire(handle(theirs)), 0);
	cr_expect_eq(paxshm_holder(ours, "k", 1, 0, &who), 0);
	cr_expect_eq(who.session, 2);
}

Test(local_lock, a_try_on_a_cut_off_host_reports_no_quorum_on_request)
{
	paxshm_lock_handle *owner = handle(ours), *l = handle(theirs);

	cr_assert_eq(acquire(owner), 0);
	testbed_lease(0);
	cr_expect_eq(acquire_as(l, PAXSHM_NOWAIT, 0, PAXSHM_RETURN, 0, NULL), -ENETUNREACH);
	cr_expect_eq(acquire_as(l, PAXSHM_NOWAIT, 0, PAXSHM_RETRY, 0, NULL), -EBUSY);
	testbed_lease(NEVER);
	cr_expect_eq(acquire_as(l, PAXSHM_NOWAIT, 0, PAXSHM_RETURN, 0, NULL), -EBUSY);
}
