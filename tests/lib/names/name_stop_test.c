/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <poll.h>

#include "lib/process/compat_pidfd.h"
#include "shm/state/name_table.h"
#include "tests/lib/two_sessions.h"

TestSuite(name_stop, .init = start, .fini = stop, .timeout = 30);

/* Plays a name's guard, which sleeps until it is asked to stop. */
static void *guard(void *context)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	struct pollfd p = { .fd = paxshm_fd(theirs), .events = POLLIN };
	paxshm_lock_handle *l = context;

	while (event.kind != PAXSHM_EVENT_WANTED) {
		poll(&p, 1, -1);
		while (paxshm_next_event(theirs, &event) == 1 && event.kind != PAXSHM_EVENT_WANTED)
			;
	}
	cr_expect_eq(event.lock, l);
	event.kind = 0;
	cr_expect_eq(paxshm_next_event(theirs, &event), 0, "told once");
	struct paxshm_name_report report = PAXSHM_INIT(report);
	report.state = PAXSHM_NAME_STARTING;
	cr_expect_eq(paxshm_name_report(l, &report, NULL), -ESHUTDOWN);
	return (void *)(intptr_t)paxshm_lock_release(l);
}

static paxshm_lock_handle *run(void)
{
	struct paxshm_name_report report = PAXSHM_INIT(report);
	paxshm_lock_handle *l;

	cr_assert_eq(paxshm_name_ref(theirs, "n", 1, &l), 0);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	report.state = PAXSHM_NAME_STARTING;
	cr_assert_eq(paxshm_name_report(l, &report, NULL), 0);
	return l;
}

Test(name_stop, holder_is_told_and_the_call_waits_until_it_has_ended)
{
	pthread_t thread;
	void *rc;

	cr_assert_eq(pthread_create(&thread, NULL, guard, run()), 0);
	cr_expect_eq(paxshm_stop(ours, "n", 1, 0, 0), 0);
	cr_expect_eq(paxshm_alive(ours, "n", 1), 0);
	pthread_join(thread, &rc);
	cr_expect_eq((intptr_t)rc, 0);
}

static void *wait_in_line(void *context)
{
	(void)context;
	return (void *)(intptr_t)paxshm_register_wait(theirs, "n", 1, NULL, 0);
}

Test(name_stop, all_who_wait_in_line_are_meant_or_the_next_takes_over)
{
	paxshm_lock_handle *l = run();
	pthread_t thread;
	void *rc;

	cr_assert_eq(pthread_create(&thread, NULL, wait_in_line, NULL), 0);
	testbed_until_waiting("n", 1);
	cr_expect_eq(paxshm_stop(ours, "n", 1, PAXSHM_STOP_NEXT, paxshm_deadline_ms(30)), -ETIMEDOUT,
		     "the program does not end");
	cr_expect_eq(paxshm_lock_release(l), 0);
	pthread_join(thread, &rc);
	cr_expect_eq((intptr_t)rc, 0, "the next in line");
	cr_expect_eq(paxshm_unregister(theirs, "n", 1), 0);

	run();
	cr_assert_eq(pthread_create(&thread, NULL, wait_in_line, NULL), 0);
	testbed_until_waiting("n", 1);
	cr_expect_eq(paxshm_stop(ours, "n", 1, 0, paxshm_deadline_ms(30)), -ETIMEDOUT);
	pthread_join(thread, &rc);
	cr_expect_eq((intptr_t)rc, -ESHUTDOWN);
}

/* When the stopping call begins to wait, the name passes to a new holder, which is being stopped as well. */
static bool replace_holder(uint32_t slot, struct ring_request *r)
{
	uint32_t row;

	(void)slot;
	if (r->op == REQUEST_WATCH) {
		testbed.intercept = NULL;
		testbed_name_free("n");
		testbed_name_hold("n", 78, "");
		name_table_stop(tables_names(testbed.tables), NULL, "n", 1, 0, true, &row);
	}
	return false;
}

Test(name_stop, the_call_does_not_wait_for_the_end_of_a_later_holder)
{
	testbed_name_hold("n", 77, "");
	TESTBED_SET(intercept, replace_holder);
	cr_expect_eq(paxshm_stop(ours, "n", 1, PAXSHM_STOP_NEXT, paxshm_deadline_ms(20000)), 0);
}

Test(name_stop, nobody_to_stop)
{
	cr_expect_eq(paxshm_stop(ours, "n", 1, 0, 0), -ESRCH);
	cr_expect_eq(paxshm_stop(ours, "n", 1, 2, 0), -EINVAL);
}

/* The answer to paxshm_adopt() uses the same socket as the guard's wake-up, and must not swallow that wake-up. */
Test(name_stop, a_guard_that_adopts_a_process_meanwhile_is_woken_all_the_same)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	struct pollfd p = { .fd = paxshm_fd(theirs), .events = POLLIN };
	int self = compat_pidfd_open(getpid());

	run();
	while (poll(&p, 1, 0) > 0 && paxshm_next_event(theirs, &event) == 1)
		;
	cr_expect_eq(paxshm_stop(ours, "n", 1, 0, paxshm_deadline_ms(30)), -ETIMEDOUT);
	cr_assert_eq(paxshm_adopt(theirs, self), 0);
	cr_expect_eq(poll(&p, 1, 10000), 1);
	cr_expect_eq(paxshm_next_event(theirs, &event), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_WANTED);
	close(self);
}

/* Returns the flags of the next PAXSHM_EVENT_WANTED of session `theirs`, or -1 if there is none. */
static int wanted(void)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	while (paxshm_next_event(theirs, &event) == 1)
		if (event.kind == PAXSHM_EVENT_WANTED)
			return (int)event.grant.flags;
	return -1;
}

Test(name_stop, whoever_may_stand_by_again_is_told_when_that_changes)
{
	run();
	cr_expect_eq(wanted(), -1);
	cr_expect_eq(paxshm_stop(ours, "n", 1, PAXSHM_STOP_NEXT, paxshm_deadline_ms(30)), -ETIMEDOUT);
	cr_expect_eq(wanted(), PAXSHM_STOP_NEXT);
	cr_expect_eq(wanted(), -1, "told once");
	cr_expect_eq(paxshm_stop(ours, "n", 1, 0, paxshm_deadline_ms(30)), -ETIMEDOUT);
	cr_expect_eq(wanted(), 0, "nobody is to run it any more");
	cr_expect_eq(wanted(), -1);
}
