/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of asynchronous acquires: each -EINPROGRESS leads to one event on the descriptor, and no grant is leaked. */
#define _GNU_SOURCE
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "tests/lib/async_events.h"
#include "tests/lib/one_session.h"

#define HOW(...) ((struct paxshm_acquire){ __VA_ARGS__ })

TestSuite(async, .init = start_session, .fini = stop_session, .timeout = 60);

static void reopen(uint32_t agent_timeout_ms)
{
	paxshm_close(session);
	session = testbed_open(agent_timeout_ms);
}

/* Returns a handle whose lock the agent has granted, and whose event the program has not read yet. */
static paxshm_lock_handle *granted_unseen(const char *key)
{
	paxshm_lock_handle *l = begin(session, key);

	testbed_until_owner(key, session->slot);
	return l;
}

Test(async, a_grant_is_an_event_and_a_warm_lock_needs_none)
{
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_ASYNC };
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	testbed_die_holding("k");
	paxshm_lock_handle *l = granted_unseen("k");

	cr_expect_eq(paxshm_lock_check(l), -ESTALE, "not before its event");
	grant = expect_outcome(session, l, 0);
	cr_expect_eq(grant.token, testbed_token("k"));
	cr_expect_eq(grant.flags, PAXSHM_OWNER_DIED);
	cr_expect_eq(paxshm_lock_check(l), 0);
	cr_expect_eq(paxshm_lock_acquire(l, &how, &grant), 0);
	cr_expect_eq(grant.flags, PAXSHM_REENTERED);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(acquire_async(handle_of(session, "k"), HOW(0)), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	expect_no_event(session);
}

/* Returns how often the library has rung the doorbell since the testbed was locked. */
static int doorbells(void)
{
	int bytes = -1;

	cr_assert_eq(ioctl(testbed.sessions[session->slot].socket, FIONREAD, &bytes), 0);
	return bytes;
}

/* Begins an acquire after the agent has taken all earlier announcements, and returns whether that has woken it. */
static bool begin_wakes(const char *key)
{
	int before = doorbells();

	atom_store_seq_cst(&testbed.arena->pending[0], 0);
	begin(session, key);
	return doorbells() > before;
}

Test(async, a_burst_waits_for_an_agent_that_the_cluster_will_wake)
{
	uint32_t *in_flight = &tables_names(testbed.tables)->commands_in_flight;

	cr_assert_geq(paxshm_fd(session), 0);
	testbed_lock();
	atom_store_seq_cst(in_flight, 1);
	cr_expect(begin_wakes("first"));
	cr_expect_not(begin_wakes("second"));
	cr_expect(arena_is_announced(testbed.arena, session->slot));
	int before = doorbells();

	expect_no_event(session);
	cr_expect_gt(doorbells(), before, "the program asks for an event");
	atom_store_seq_cst(in_flight, 0);
	cr_expect(begin_wakes("third"), "nothing else would wake the agent");
	testbed_unlock();
	for (unsigned n = 0; n < 3; n++)
		cr_expect_eq(next_outcome(session).kind, PAXSHM_EVENT_GRANTED);
}

Test(async, the_agent_wakes_the_program_without_the_timer)
{
	testbed_hold("k");
	paxshm_lock_handle *l = begin(session, "k");

	for (unsigned round = 0; round < 2; round++) {
		testbed_until_waiting("k", 1);
		cr_assert_geq(paxshm_fd(session), 0);
		expect_no_event(session);
		testbed_free("k");
		cr_assert_eq(poll(&(struct pollfd){ .fd = session->socket, .events = POLLIN }, 1, 0), 1);
		expect_outcome(session, l, 0);
		cr_assert_eq(paxshm_lock_release(l), 0);
		testbed_hold("k");
		cr_assert_eq(acquire_async(l, HOW(0)), -EINPROGRESS);
	}
}

Test(async, the_handle_is_busy_until_its_event_even_if_the_gate_is_free)
{
	paxshm_lock_handle *other = handle_of(session, "k"), *l = handle_of(session, "k");
	struct paxshm_acquire how = { .size = sizeof(how), .flags = PAXSHM_ASYNC };

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_assert_eq(paxshm_lock_acquire(other, NULL, NULL), 0);
	testbed_pause(true);
	cr_assert_eq(acquire_async(l, HOW(0)), -EINPROGRESS, "it does not wait at the gate");
	cr_assert_eq(paxshm_lock_release(other), 0);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -EALREADY);
	cr_expect_eq(acquire_async(l, HOW(0)), -EALREADY);
	cr_expect_eq(paxshm_lock_release(l), -ESTALE);
	cr_expect_eq(paxshm_lock_unref(l), -EBUSY);
	cr_expect_eq(paxshm_lock_with(session, "k", &how, NULL), -EINVAL);
	cr_expect_eq(paxshm_cancel(session), 0, "which is for calls that wait");
	testbed_pause(false);
	expect_outcome(session, l, 0);
}

Test(async, nowait_names_the_holder_and_a_deadline_ends_the_wait)
{
	testbed_hold("k");
	paxshm_lock_handle *l = begin_with(session, "k", HOW(.flags = PAXSHM_NOWAIT));
	uint64_t deadline_ns = paxshm_deadline_ms(30);

	cr_expect_eq(expect_outcome(session, l, -EBUSY).holder.pid, BETA_PID);
	cr_assert_eq(acquire_async(l, HOW(.deadline_ns = deadline_ns)), -EINPROGRESS);
	cr_expect_leq(session->async.timer_ns, deadline_ns);
	expect_outcome(session, l, -ETIMEDOUT);
	cr_expect_geq(paxshm_deadline_ms(0), deadline_ns);
	cr_expect_eq(paxshm_lock_unref(l), 0);
}

Test(async, a_cancel_gives_back_a_grant_that_came_first)
{
	testbed_hold("held");
	paxshm_lock_handle *l = begin(session, "held");

	cr_expect_eq(paxshm_lock_cancel(l), 0);
	cr_expect_eq(paxshm_lock_cancel(l), 0);
	expect_outcome(session, l, -ECANCELED);
	cr_expect_eq(paxshm_lock_cancel(l), -ESRCH);
	cr_expect_eq(paxshm_lock_cancel(NULL), -EINVAL);
	cr_expect_eq(TESTBED_SAW(cancels), 1);

	l = granted_unseen("k");
	cr_expect_eq(paxshm_lock_cancel(l), 0);
	expect_outcome(session, l, -ECANCELED);
	cr_expect_eq(testbed_owner("k"), 0);

	l = begin_with(session, "shared", HOW(.mode = PAXSHM_PR));
	testbed_until(&testbed.acquires, 3);
	cr_expect_eq(paxshm_lock_cancel(l), 0);
	expect_outcome(session, l, -ECANCELED);
	testbed_until(&testbed.releases, 1);
	cr_expect_eq(paxshm_lock(session, "shared"), 0);
	expect_no_event(session);
}

Test(async, more_requests_than_the_ring_holds_wait_in_the_library_in_order)
{
	paxshm_lock_handle *all[PAXSHM_CALLS_MAX];

	testbed_pause(true);
	for (unsigned i = 0; i < PAXSHM_CALLS_MAX; i++)
		all[i] = begin_with(session, "k", HOW(.mode = PAXSHM_PR));
	cr_expect_eq(acquire_async(handle_of(session, "k"), HOW(0)), -ENOSPC);
	cr_expect_eq(paxshm_lock_cancel(all[100]), 0);
	expect_outcome(session, all[100], -ECANCELED); /* works while the agent is paused: it was never sent */
	cr_expect(atom_load_relaxed(&session->rings->watch) & RING_WATCH_ROOM);
	testbed_pause(false);
	for (unsigned i = 0; i < PAXSHM_CALLS_MAX; i++)
		if (i != 100)
			expect_outcome(session, all[i], 0);
	expect_no_event(session);
	cr_expect_eq(TESTBED_SAW(acquires), PAXSHM_CALLS_MAX - 1);
}

Test(async, closing_needs_no_free_slot_and_no_agent)
{
	testbed_hold("k");
	for (unsigned i = 0; i < PAXSHM_CALLS_MAX; i++)
		begin(session, "k");
	while (TESTBED_SAW(acquires) < PAXSHM_CALLS_MAX)
		expect_no_event(session);
	testbed_pause(true);
	cr_expect_eq(paxshm_close(session), 0);
	session = NULL;
	testbed_pause(false);
	testbed_until(&testbed.closes, 1);
}

Test(async, a_grant_waits_for_the_lease_unless_the_caller_said_otherwise)
{
	testbed_lease(0);
	paxshm_lock_handle *l = granted_unseen("k");

	cr_expect_eq(next_event(session).kind, PAXSHM_EVENT_SUSPENDED);
	expect_no_event(session);
	expect_outcome(session, begin_with(session, "a", HOW(.no_quorum = PAXSHM_RETURN)), -ENETUNREACH);
	expect_outcome(session, begin_with(session, "b", HOW(.deadline_ns = paxshm_deadline_ms(20))), -ETIMEDOUT);
	cr_expect_eq(testbed_owner("a") + testbed_owner("b"), 0);
	testbed_lease(NEVER);
	cr_expect_eq(next_event(session).kind, PAXSHM_EVENT_RESUMED);
	expect_outcome(session, l, 0);
}

Test(async, a_cancel_wakes_the_program_at_once_while_its_grant_waits_for_the_lease)
{
	testbed_lease(0);
	paxshm_lock_handle *l = granted_unseen("k");

	cr_expect_eq(next_event(session).kind, PAXSHM_EVENT_SUSPENDED);
	expect_no_event(session);
	cr_expect_eq(paxshm_lock_cancel(l), 0);
	cr_expect_eq(session->async.timer_ns, 1);
	expect_outcome(session, l, -ECANCELED);
	cr_expect_eq(testbed_owner("k"), 0);
}

Test(async, a_grant_of_an_ended_incarnation_is_requested_again)
{
	paxshm_lock_handle *l = granted_unseen("k");
	uint64_t void_token = testbed_token("k");

	testbed_down();
	testbed_up();
	testbed_lease(NEVER);
	cr_expect_gt(expect_outcome(session, l, 0).token, void_token);
	cr_expect_eq(paxshm_lock_check(l), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
}

static void count_fatal(paxshm_session *s, int rc, const char *message, void *context)
{
	cr_expect(rc == -ENETUNREACH && strstr(message, "\"k\""));
	cr_expect_geq(paxshm_fd(s), 0, "the library holds no mutex");
	++*(unsigned *)context;
}

Test(async, without_a_quorum_the_fatal_handler_runs_when_the_event_is_taken)
{
	static unsigned calls;

	session->fatal = count_fatal;
	session->fatal_context = &calls;
	testbed_lose_quorum();
	expect_outcome(session, begin_with(session, "k", HOW(.no_quorum = PAXSHM_FAIL)), -ENETUNREACH);
	cr_expect_eq(calls, 1);
}

Test(async, a_silent_agent_ends_the_wait_and_its_late_grant_goes_back)
{
	reopen(20);
	testbed_pause(true);
	paxshm_lock_handle *l = begin_with(session, "k", HOW(.deadline_ns = 1));

	expect_outcome(session, l, -ENOTCONN);
	cr_expect_eq(acquire_async(l, HOW(0)), -ENOTCONN, "until the agent has answered");
	testbed_pause(false);
	testbed_until(&testbed.cancels, 1);
	cr_assert(is_readable(session, 30000));
	expect_no_event(session);
	cr_expect_eq(testbed_owner("k"), 0);
}

Test(async, an_acquire_that_must_not_block_ends_when_the_agent_hangs)
{
	reopen(20);
	testbed_pause(true);
	atom_store_relaxed(&testbed.tables->clock_ns, 1); /* the agent seems to have stopped long ago */
	begin(session, "patient");
	expect_outcome(session, begin_with(session, "k", HOW(.flags = PAXSHM_NOWAIT)), -ENOTCONN);
	expect_no_event(session);
	testbed_pause(false);
}

Test(async, a_probe_of_the_agent_postpones_the_next_probe)
{
	uint64_t before_ns = paxshm_deadline_ms(0);

	testbed_hold("k");
	begin(session, "k");
	session->async.probe_ns = 1;
	expect_no_event(session);
	cr_expect_geq(session->async.probe_ns, before_ns + NS_PER_S, "or each call would wake the agent");
}

Test(async, the_end_of_the_session_refuses_each_acquire_once)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	testbed_hold("held");
	paxshm_lock_handle *waits = begin(session, "held"), *granted = granted_unseen("k");

	testbed_hang_up();
	cr_assert(session_poll_ended(session));
	expect_outcome(session, granted, -ENOTCONN);
	expect_outcome(session, waits, -ENOTCONN);
	cr_expect_eq(paxshm_next_event(session, &event), -ENOTCONN);
	cr_expect_eq(acquire_async(waits, HOW(0)), -ENOTCONN);
}

Test(async, a_stream_of_grants_does_not_hide_a_lost_lock)
{
	paxshm_lock_handle *lost = handle_of(session, "lost"), *l = handle_of(session, "k");
	struct paxshm_event event = { 0 };

	cr_assert_eq(paxshm_lock_acquire(lost, NULL, NULL), 0);
	testbed_down();
	testbed_up();
	testbed_lease(NEVER);
	for (unsigned i = 1; event.kind != PAXSHM_EVENT_LOST; i++) {
		cr_assert_leq(i, PAXSHM_CALLS_MAX + 1);
		testbed_hold("k");
		cr_assert_eq(acquire_async(l, HOW(0)), -EINPROGRESS);
		testbed_until_waiting("k", 1);
		testbed_free("k");
		event = next_event(session);
		cr_assert(event.lock == lost || paxshm_lock_release(l) == 0);
	}
}

Test(async, a_forked_child_cannot_touch_the_acquire)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	paxshm_lock_handle *l = granted_unseen("k");
	int status;
	pid_t child = fork();

	if (child == 0)
		_exit(paxshm_lock_cancel(l) != -EPERM || paxshm_next_event(session, &event) != -EPERM);
	cr_assert_eq(waitpid(child, &status, 0), child);
	cr_expect_eq(status, 0);
	expect_outcome(session, l, 0);
}

static void *take_grant(void *l)
{
	expect_outcome(session, l, 0);
	return NULL;
}

Test(async, another_thread_may_take_the_event)
{
	paxshm_lock_handle *l = begin(session, "k");
	pthread_t thread;

	cr_assert_eq(paxshm_lock(session, "other"), 0, "a call that waits stores the answer, too");
	cr_assert_eq(pthread_create(&thread, NULL, take_grant, l), 0);
	pthread_join(thread, NULL);
	cr_expect_eq(paxshm_lock_release(l), 0);
}
