/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <stdatomic.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tests/lib/one_session.h"

TestSuite(call, .init = start_session, .fini = stop_session, .timeout = 60);

static paxshm_lock_handle *handle(paxshm_session *s, const char *key)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, key, strlen(key), &l), 0);
	return l;
}

static int acquire_within(paxshm_lock_handle *l, uint64_t ms)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.deadline_ns = ms == UINT64_MAX ? 0 : paxshm_deadline_ms(ms);
	return paxshm_lock_acquire(l, &how, NULL);
}

struct acquirer {
	pthread_t thread;
	paxshm_lock_handle *lock;
	uint64_t ms;
	bool release; /* the thread releases the lock as soon as it has it */
	int rc;
};

static void *acquirer_main(void *context)
{
	struct acquirer *a = context;

	a->rc = acquire_within(a->lock, a->ms);
	if (a->rc == 0 && a->release)
		a->rc = paxshm_lock_release(a->lock);
	return NULL;
}

static void acquirer_begin(struct acquirer *a, paxshm_session *s, const char *key, uint64_t ms, bool release)
{
	pthread_attr_t attr;

	*a = (struct acquirer){ .lock = handle(s, key), .ms = ms, .release = release };
	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, 256 * 1024);
	cr_assert_eq(pthread_create(&a->thread, &attr, acquirer_main, a), 0);
	pthread_attr_destroy(&attr);
}

static void acquirer_start(struct acquirer *a, paxshm_session *s, const char *key, uint64_t ms)
{
	acquirer_begin(a, s, key, ms, false);
}

static int acquirer_end(struct acquirer *a)
{
	pthread_join(a->thread, NULL);
	return a->rc;
}

#define FOREVER UINT64_MAX

/* Asserts that the session has no call in progress, and that abandoned calls have left nothing behind. */
static void assert_settled(paxshm_session *s)
{
	pthread_mutex_lock(&s->mutex);
	for (int i = 0; i < PAXSHM_CALLS_MAX; i++)
		cr_assert_eq(s->calls.slots[i].state, CALL_FREE, "call %d", i);
	for (unsigned w = 0; w < CALL_WORDS; w++)
		cr_assert_eq(s->calls.used[w], 0);
	cr_assert_eq(s->calls.owed, 0);
	cr_assert_eq(s->calls.unanswered, 0);
	pthread_mutex_unlock(&s->mutex);
}

/* ---- waiting ---- */

Test(call, waiter_sleeps_until_the_grant)
{
	struct acquirer a;

	testbed_hold("k");
	acquirer_start(&a, session, "k", FOREVER);
	testbed_until_waiting("k", 1);
	/* The waiter stops spinning, and sets the lowest bit of its futex word before it sleeps. */
	while (!(atom_load_acquire(&testbed.sessions[1].rings->bell[0]) & 1))
		usleep(500);
	testbed_free("k");
	cr_assert_eq(acquirer_end(&a), 0);
	cr_assert_eq(atom_load_acquire(&testbed.sessions[1].rings->bell[0]) & 1, 0);
}

enum { THREADS = 8, ROUNDS = 100 };
static int counter; /* not atomic: the lock guards it */
static _Atomic int inside;

static void *count(void *wrong)
{
	for (int i = 0; i < ROUNDS; i++) {
		if (paxshm_lock(session, "counter") != 0 || atomic_fetch_add(&inside, 1) != 0)
			return wrong;
		counter++;
		atomic_fetch_sub(&inside, 1);
		if (paxshm_unlock(session, "counter") != 0)
			return wrong;
	}
	return NULL;
}

Test(call, threads_exclude_each_other_and_none_is_forgotten)
{
	pthread_t threads[THREADS];

	for (int i = 0; i < THREADS; i++)
		pthread_create(&threads[i], NULL, count, &testbed);
	for (int i = 0; i < THREADS; i++) {
		void *wrong;

		pthread_join(threads[i], &wrong);
		cr_expect_null(wrong);
	}
	cr_assert_eq(counter, THREADS * ROUNDS);
}

Test(call, restarted_agent_is_waited_for_without_a_word)
{
	struct acquirer a;

	testbed_pause(true);
	acquirer_start(&a, session, "k", FOREVER);
	while (atom_load_acquire(&testbed.sessions[1].rings->request_tail) == 0)
		usleep(500);
	testbed_pause(false);
	cr_assert_eq(acquirer_end(&a), 0);
}

Test(call, full_ring_is_waited_for)
{
	enum { CALLERS = RING_REQUESTS + 16 };
	struct acquirer a[CALLERS];

	testbed_pause(true);
	for (int i = 0; i < CALLERS; i++)
		acquirer_begin(&a[i], session, "k", FOREVER, true);
	while (atom_load_acquire(&testbed.sessions[1].rings->request_tail) < RING_REQUESTS - CLOSE_PLACES)
		usleep(500);
	testbed_pause(false);
	for (int i = 0; i < CALLERS; i++)
		cr_expect_eq(acquirer_end(&a[i]), 0);
}

Test(call, one_call_too_many_is_no_space)
{
	struct acquirer a[PAXSHM_CALLS_MAX];

	testbed_hold("k");
	for (int i = 0; i < PAXSHM_CALLS_MAX; i++)
		acquirer_start(&a[i], session, "k", FOREVER);
	testbed_until_waiting("k", PAXSHM_CALLS_MAX);
	cr_expect_eq(acquire_within(handle(session, "other"), FOREVER), -ENOSPC);
	cr_expect(strstr(paxshm_strerror(-ENOSPC), "fewer threads"));
	cr_expect_null(strstr(paxshm_strerror(-ENOSPC), "locks"));
	cr_expect_eq(paxshm_cancel(session), 0);
	for (int i = 0; i < PAXSHM_CALLS_MAX; i++)
		cr_expect_eq(acquirer_end(&a[i]), -ECANCELED);
	cr_expect_eq(acquire_within(handle(session, "other"), FOREVER), 0);
	cr_expect(strstr(paxshm_strerror(-ENOSPC), "locks"), "a later -ENOSPC means a full table");
}

/* ---- deadlines ---- */

Test(call, deadline_withdraws_the_request_and_says_why)
{
	testbed_hold("k");
	cr_assert_eq(acquire_within(handle(session, "k"), 10), -ETIMEDOUT);
	cr_expect_eq(TESTBED_SAW(cancels), 1);
	cr_expect_eq(TESTBED_SAW(last_cancel.reason), -ETIMEDOUT);
	cr_expect_eq(testbed_waiting("k"), 0);
}

Test(call, deadline_does_not_come_early)
{
	uint64_t from = sys_now_ns();

	testbed_hold("k");
	cr_assert_eq(acquire_within(handle(session, "k"), 30), -ETIMEDOUT);
	cr_assert_geq(sys_now_ns() - from, 30 * 1000000ull);
}

Test(call, grant_that_came_before_the_deadlines_cancel_counts)
{
	struct acquirer a;

	testbed_pause(true);
	acquirer_start(&a, session, "k", 10);
	while (atom_load_acquire(&session->rings->request_tail) < 2)
		usleep(500);
	testbed_pause(false);
	cr_assert_eq(acquirer_end(&a), 0);
	cr_assert_eq(paxshm_lock_check(a.lock), 0);
	cr_assert_eq(paxshm_lock_release(a.lock), 0);
}

/* ---- an agent that is silent ---- */

/* Returns a session that has abandoned an acquire of "k". The agent has read neither the request nor its cancel. */
static paxshm_session *given_up(paxshm_lock_handle **ret_owned)
{
	paxshm_session *s = testbed_open(20);
	paxshm_lock_handle *l = handle(s, "k");

	*ret_owned = handle(s, "mine");
	cr_assert_eq(acquire_within(*ret_owned, FOREVER), 0);
	testbed_pause(true);
	cr_assert_eq(acquire_within(l, 10), -ENOTCONN);
	return s;
}

Test(call, silent_agent_ends_a_withdrawn_acquire_as_not_connected)
{
	paxshm_lock_handle *owned;
	paxshm_session *s = given_up(&owned);

	testbed_pause(false);
	paxshm_close(s);
}

/* Sets the time of the agent's last step, by which the library judges whether the agent still runs. */
static void step_at(uint64_t ns)
{
	atom_store_relaxed(&testbed.tables->clock_ns, ns);
}

static int acquire_as(paxshm_lock_handle *l, uint32_t flags, uint32_t no_quorum)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.flags = flags;
	how.no_quorum = no_quorum;
	return paxshm_lock_acquire(l, &how, NULL);
}

Test(call, a_try_or_a_call_that_needs_a_quorum_notices_a_stalled_agent)
{
	paxshm_session *s[] = { testbed_open(20), testbed_open(20) };
	const struct ring_request filler = { .op = REQUEST_GATE, .call = CALL_NONE, .gate = 1 };

	testbed_pause(true);
	step_at(1);
	while (ring_push(s[0]->rings, &filler))
		;
	cr_expect_eq(acquire_as(handle(s[0], "k"), PAXSHM_NOWAIT, PAXSHM_RETRY), -ENOTCONN,
		     "not even room for the request");
	testbed_pause(false);
	while (!ring_push(s[0]->rings, &filler))
		usleep(1000);
	testbed_pause(true);
	cr_expect_eq(acquire_as(handle(s[0], "k"), PAXSHM_NOWAIT, PAXSHM_RETRY), -ENOTCONN);
	cr_expect_eq(acquire_as(handle(s[1], "k"), 0, PAXSHM_RETURN), -ENOTCONN);
	testbed_pause(false);
	testbed_until(&testbed.cancels, 2);
	for (int i = 0; i < 2; i++) {
		cr_expect_eq(acquire_as(handle(s[i], "next"), PAXSHM_NOWAIT, PAXSHM_RETRY), 0, "session %d", i);
		paxshm_close(s[i]);
	}
}

Test(call, an_agent_that_was_suspended_with_its_program_does_not_hang)
{
	paxshm_session *s = testbed_open(10000);
	struct agent_seen seen = { 0 };
	unsigned looks = 0;

	testbed_pause(true);
	step_at(1);
	cr_expect_not(call_agent_hangs(s, &seen));
	seen.look_ns -= 30 * NS_PER_S;
	cr_expect_not(call_agent_hangs(s, &seen));
	for (; !call_agent_hangs(s, &seen); looks++)
		seen.look_ns -= NS_PER_S;
	cr_expect_leq(looks, 10);
	testbed_pause(false);
	paxshm_close(s);
}

static void *steps(void *over)
{
	for (uint64_t n = 1; !atom_load_relaxed((uint32_t *)over); n++) {
		step_at(n);
		usleep(1000);
	}
	return NULL;
}

Test(call, a_call_that_needs_a_quorum_waits_while_the_agent_makes_progress)
{
	/* The timeout is shorter than the second between two checks, but leaves the agent time to answer the CANCEL. */
	paxshm_session *s = testbed_open(900);
	struct paxshm_acquire how = PAXSHM_INIT(how);
	uint32_t over = 0;
	pthread_t thread;

	testbed_hold("k");
	pthread_create(&thread, NULL, steps, &over);
	how.no_quorum = PAXSHM_RETURN;
	how.deadline_ns = paxshm_deadline_ms(2500);
	cr_expect_eq(paxshm_lock_acquire(handle(s, "k"), &how, NULL), -ETIMEDOUT);
	atom_store_relaxed(&over, 1u);
	pthread_join(thread, NULL);
	paxshm_close(s);
}

Test(call, while_the_agent_is_silent_acquires_fail_and_owned_locks_stay)
{
	paxshm_lock_handle *owned;
	paxshm_session *s = given_up(&owned);

	cr_expect_eq(acquire_within(handle(s, "next"), FOREVER), -ENOTCONN);
	cr_expect_eq(paxshm_lock_check(owned), 0);
	cr_expect_eq(paxshm_lock_release(owned), 0);
	testbed_pause(false);
	paxshm_close(s);
}

Test(call, session_is_usable_again_when_the_agent_has_answered)
{
	paxshm_lock_handle *owned;
	paxshm_session *s = given_up(&owned);

	testbed_pause(false);
	testbed_until(&testbed.cancels, 1);
	cr_expect_eq(acquire_within(handle(s, "next"), FOREVER), 0);
	paxshm_close(s);
}

Test(call, late_grant_of_a_given_up_acquire_is_released)
{
	paxshm_lock_handle *owned;
	paxshm_session *s = given_up(&owned);

	testbed_pause(false); /* the agent grants the free "k" before it reads the cancellation */
	testbed_until(&testbed.cancels, 1);
	cr_expect_eq(testbed_owner("k"), 2);
	cr_expect_eq(paxshm_lock_release(owned), 0, "by itself it neither hands in nor waits");
	cr_expect_eq(testbed_owner("k"), 2);
	cr_expect_eq(acquire_within(handle(s, "next"), FOREVER), 0);
	cr_expect_eq(testbed_owner("k"), 0);
	cr_expect_eq(TESTBED_SAW(releases), 0);
	cr_expect_eq(acquire_within(handle(s, "k"), FOREVER), 0);
	assert_settled(s);
	paxshm_close(s);
}

Test(call, close_frees_a_late_grant)
{
	paxshm_lock_handle *owned;
	paxshm_session *s = given_up(&owned);

	testbed_pause(false);
	paxshm_close(s);
	testbed_until(&testbed.closes, 1);
	cr_expect_eq(testbed_owner("k"), 0);
}

Test(call, deadline_passes_while_the_ring_is_full)
{
	enum { CALLERS = RING_REQUESTS - CLOSE_PLACES };
	struct acquirer a[CALLERS];

	testbed_hold("k");
	testbed_pause(true);
	for (int i = 0; i < CALLERS; i++)
		acquirer_start(&a[i], session, "k", FOREVER);
	while (atom_load_acquire(&testbed.sessions[1].rings->request_tail) < CALLERS)
		usleep(500);
	cr_expect_eq(acquire_within(handle(session, "k"), 10), -ETIMEDOUT);
	testbed_pause(false);
	testbed_until_waiting("k", CALLERS);
	cr_expect_eq(TESTBED_SAW(acquires), CALLERS, "what timed out was never asked");
	paxshm_cancel(session);
	for (int i = 0; i < CALLERS; i++)
		cr_expect_eq(acquirer_end(&a[i]), -ECANCELED);
}

/* given_up_unsent() returns a session whose request ring was full when an acquire of "j" timed out, so that the
 * cancellation is still unsent. That acquire has call slot BLOCKED. The calls in the lower slots wait for "k". */
enum { BLOCKED = RING_REQUESTS - CLOSE_PLACES - 1 };
static struct acquirer blocked[BLOCKED];

static paxshm_session *given_up_unsent(void)
{
	paxshm_session *s = testbed_open(20);

	testbed_hold("k");
	testbed_hold("j");
	testbed_pause(true);
	for (int i = 0; i < BLOCKED; i++)
		acquirer_start(&blocked[i], s, "k", FOREVER);
	while (atom_load_acquire(&testbed.sessions[2].rings->request_tail) < BLOCKED)
		usleep(500);
	cr_assert_eq(acquire_within(handle(s, "j"), 10), -ENOTCONN);
	s->agent_timeout_ns = 10 * NS_PER_S;
	return s;
}

static void blocked_end(paxshm_session *s)
{
	paxshm_cancel(s);
	for (int i = 0; i < BLOCKED; i++)
		acquirer_end(&blocked[i]);
}

Test(call, cancel_that_found_no_room_is_sent_later)
{
	paxshm_session *s = given_up_unsent();

	testbed_pause(false);
	testbed_until_waiting("k", BLOCKED);
	(void)acquire_within(handle(s, "any"), FOREVER); /* any call sends the pending cancellation; it may time out */
	testbed_until(&testbed.cancels, 1);
	cr_expect_eq(TESTBED_SAW(last_cancel.cancelled_call), BLOCKED);
	cr_expect_eq(TESTBED_SAW(last_cancel.reason), -ETIMEDOUT);
	cr_expect_eq(acquire_within(handle(s, "next"), FOREVER), 0);
	blocked_end(s);
	assert_settled(s);
	paxshm_close(s);
}

Test(call, late_grant_makes_an_unsent_cancel_needless)
{
	paxshm_session *s = given_up_unsent();

	testbed_free("j"); /* the agent will grant "j" as soon as it reads the request */
	testbed_pause(false);
	testbed_until_waiting("k", BLOCKED);
	blocked_end(s); /* as the waiting calls end, they find the abandoned grant of "j" and release it */
	cr_expect_eq(testbed_owner("j"), 0);
	assert_settled(s);
	paxshm_close(s);
}

/* ---- invalid answers ---- */

Test(call, answers_that_nobody_asked_for_are_passed_over)
{
	testbed_lock();
	struct testbed_session *s = &testbed.sessions[1];
	ring_put(s->rings, s->tail++, &(struct ring_completion){ .call = 200 });
	ring_put(s->rings, s->tail++, &(struct ring_completion){ .call = 0, .claim = 77 });
	ring_put(s->rings, s->tail++, &(struct ring_completion){ .call = RING_CALLS });
	ring_put(s->rings, s->tail++, &(struct ring_completion){ .call = UINT32_MAX });
	ring_publish_tail(s->rings, s->tail);
	testbed_unlock();
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	cr_assert_eq(paxshm_unlock(session, "k"), 0);
	cr_assert_eq(TESTBED_SAW(releases), 0);
}

Test(call, bell_without_an_answer_is_slept_over)
{
	struct acquirer a;

	testbed_hold("k");
	acquirer_start(&a, session, "k", FOREVER);
	testbed_until_waiting("k", 1);
	for (int i = 0; i < 100; i++)
		if (ring_bell(testbed.sessions[1].rings, 0))
			sys_futex_wake(&testbed.sessions[1].rings->bell[0], 1);
	testbed_free("k");
	cr_assert_eq(acquirer_end(&a), 0);
}

/* ---- closing ---- */

/* Abandons `n` calls to a paused agent, to use up the session's call slots or its request ring. */
static void abandon_calls(paxshm_session *s, unsigned n)
{
	struct ring_request request = { .op = REQUEST_LEAD, .host = BETA };
	struct ring_completion answer;

	while (n--)
		cr_assert_eq(call_run(s, &request, (struct wait_limit){ .deadline_ns = 1 }, &answer), -ETIMEDOUT);
}

Test(call, close_releases_locks_while_all_slots_are_in_use)
{
	paxshm_session *s = testbed_open(0);
	struct session_rings *rings = s->rings;

	cr_assert_eq(paxshm_lock(s, "k"), 0);
	testbed_pause(true);
	for (unsigned i = 0; i < RING_CALLS; i++) {
		abandon_calls(s, 1);
		testbed_lock(); /* blocks the in-process agent, so that the request gets no answer */
		ring_publish_head(rings, ++testbed.sessions[s->slot].head);
		testbed_unlock();
	}
	testbed_pause(false);
	cr_assert_eq(paxshm_move_leader(s, BETA), -ENOSPC);
	cr_assert_eq(paxshm_close(s), 0);
	testbed_until(&testbed.closes, 1);
	cr_expect_eq(testbed_owner("k"), 0);
	cr_expect_eq(TESTBED_SAW(last_cancel.cancelled_call), 0,
		     "the agent bans a session that asks with the slot of a waiting call");
	cr_expect_eq(TESTBED_SAW(cancels), 1);
}

Test(call, close_releases_locks_while_the_ring_is_full)
{
	paxshm_session *s = testbed_open(0);

	cr_assert_eq(paxshm_lock(s, "k"), 0);
	testbed_pause(true);
	abandon_calls(s, 2 * RING_REQUESTS);
	cr_assert_eq(paxshm_close(s), 0);
	testbed_pause(false);
	testbed_until(&testbed.closes, 1);
	cr_expect_eq(testbed_owner("k"), 0);
}
