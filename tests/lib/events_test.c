/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the events that tell a program of its host's lease. The library generates them without the agent. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/one_session.h"

static struct paxshm_event event;

static void start(void)
{
	start_session();
	event = (struct paxshm_event)PAXSHM_INIT(event);
}

TestSuite(events, .init = start, .fini = stop_session, .timeout = 60);

static paxshm_lock_handle *acquired(const char *key)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(session, key, strlen(key), &l), 0);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	return l;
}

static int next(void)
{
	return paxshm_next_event(session, &event);
}

static bool readable(int fd, int timeout_ms)
{
	struct pollfd p = { .fd = fd, .events = POLLIN };

	return poll(&p, 1, timeout_ms) == 1;
}

/* Polls the descriptor until an event comes, and returns its kind. A wake-up may be spurious. */
static uint32_t await_event(int fd)
{
	int rc;

	do {
		cr_assert(readable(fd, -1));
		rc = next();
	} while (rc == 0);
	cr_assert_eq(rc, 1, "%d", rc);
	return event.kind;
}

static int fd_of(void)
{
	int fd = paxshm_fd(session);

	cr_assert_geq(fd, 0, "%d", fd);
	return fd;
}

Test(events, without_events_nothing_is_readable)
{
	int fd = fd_of();

	acquired("k");
	cr_expect_eq(next(), 0);
	cr_expect_eq(event.kind, 0);
	cr_expect_not(readable(fd, 0));
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(next(), 0);
	cr_expect_not(readable(fd, 0));
	cr_expect_eq(paxshm_fd(session), fd, "the session has one");
}

/* The agent is blocked throughout, so the library must notice the end of the lease by itself. */
Test(events, the_end_of_a_lease_and_its_renewal_are_events)
{
	testbed_lease(30 * NS_PER_MS);
	int fd = fd_of();

	testbed_lock();
	cr_expect_eq(await_event(fd), PAXSHM_EVENT_SUSPENDED);
	cr_expect_null(event.lock);
	cr_expect_eq(next(), 0, "once");
	cr_expect_not(readable(fd, 0));
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(await_event(fd), PAXSHM_EVENT_RESUMED);
	cr_expect_eq(next(), 0, "once");
	cr_expect_not(readable(fd, 0));
	testbed_unlock();
}

/* The library's timer was set for the old deadline. When it fires after a renewal, the program must get no event. */
Test(events, a_renewal_puts_the_event_off)
{
	testbed_lease(20 * NS_PER_MS);
	int fd = fd_of();

	testbed_lease(3600 * NS_PER_S);
	cr_expect(readable(fd, -1), "at the old deadline");
	cr_expect_eq(next(), 0, "for nothing");
	cr_expect_not(readable(fd, 0));
	testbed_lease(20 * NS_PER_MS);
	testbed_lease(NEVER);
	cr_expect_eq(next(), 0);
	cr_expect_not(readable(fd, 0));
}

Test(events, each_owned_handle_is_told_lost_once)
{
	paxshm_lock_handle *a = acquired("a"), *b = acquired("b"), *released = acquired("c"), *lost[2];
	int fd;

	cr_assert_eq(paxshm_lock_acquire(b, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(released), 0);
	testbed_lease(NS_PER_MS);
	fd = fd_of();
	cr_expect_eq(await_event(fd), PAXSHM_EVENT_SUSPENDED);
	testbed_down();
	for (unsigned i = 0; i < 2; i++) {
		cr_expect_eq(await_event(fd), PAXSHM_EVENT_LOST);
		lost[i] = event.lock;
		event.lock = NULL;
	}
	cr_expect((lost[0] == a && lost[1] == b) || (lost[0] == b && lost[1] == a));
	cr_expect_eq(next(), 0, "not back yet");
	testbed_up();
	cr_expect_eq(next(), 0, "nor now");
	testbed_lease(NEVER);
	cr_expect_eq(await_event(fd), PAXSHM_EVENT_RESUMED);
	cr_expect_eq(next(), 0);

	/* When the program acquires the lock again, a second loss is reported, too. */
	cr_expect_eq(paxshm_lock_release(a), -ESTALE);
	cr_expect_eq(paxshm_lock_acquire(a, NULL, NULL), 0);
	testbed_down();
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_LOST);
	cr_expect_eq(event.lock, a);
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_SUSPENDED);
	cr_expect_eq(next(), 0);
}

static void *lock_in_thread(void *key)
{
	return paxshm_lock(session, key) == 0 ? key : NULL;
}

Test(events, locks_by_key_are_told_lost_in_whichever_thread)
{
	pthread_t thread;
	unsigned lost = 0;

	cr_assert(paxshm_lock(session, "a") == 0 && paxshm_lock(session, "b") == 0 &&
		  paxshm_lock(session, "idle") == 0);
	cr_assert_eq(paxshm_unlock(session, "idle"), 0);
	cr_assert(pthread_create(&thread, NULL, lock_in_thread, "c") == 0 && pthread_join(thread, NULL) == 0);
	testbed_down();
	while (next() == 1)
		lost += event.kind == PAXSHM_EVENT_LOST;
	cr_expect_eq(lost, 3);
}

Test(events, what_was_lost_is_told_before_the_host_is_back)
{
	acquired("a");
	testbed_lease(0);
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_SUSPENDED);
	testbed_down();
	testbed_up();
	testbed_lease(NEVER);
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_LOST);
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_RESUMED);
}

Test(events, the_descriptor_stays_readable_while_events_remain)
{
	int fd = fd_of();

	acquired("a");
	acquired("b");
	acquired("c");
	testbed_down();
	testbed_up();
	testbed_lease(NEVER);
	for (unsigned i = 0; i < 3; i++) {
		cr_expect_eq(next(), 1);
		cr_expect_eq(event.kind, PAXSHM_EVENT_LOST);
		cr_expect(readable(fd, 10000));
	}
	cr_expect_eq(next(), 0);
	cr_expect_not(readable(fd, 0));
}

Test(events, the_end_of_the_session_is_the_last_that_is_told)
{
	paxshm_lock_handle *a = acquired("a");
	int fd = fd_of();

	acquired("b");
	cr_expect_eq(paxshm_lock_release(a), 0);
	testbed_hang_up();
	cr_expect(readable(fd, -1));
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_LOST);
	cr_expect_neq(event.lock, a);
	for (unsigned i = 0; i < 2; i++) {
		cr_expect_eq(next(), -ENOTCONN);
		cr_expect(readable(fd, 0));
	}
}

Test(events, events_need_no_descriptor)
{
	unsigned fds = testbed_count_fds();

	testbed_lease(0);
	cr_expect_eq(next(), 1);
	cr_expect_eq(event.kind, PAXSHM_EVENT_SUSPENDED);
	cr_expect_eq(testbed_count_fds(), fds);
}

Test(events, the_descriptors_end_with_the_session)
{
	unsigned fds;
	paxshm_session *s;

	fds = testbed_count_fds();
	s = testbed_open(1000);
	cr_assert_geq(paxshm_fd(s), 0);
	paxshm_close(s);
	testbed_until(&testbed.closes, 1);
	while (testbed_count_fds() > fds) /* wait until the in-process agent has closed its socket */
		usleep(500);
}

Test(events, wrong_arguments_and_other_processes_are_refused)
{
	int status;

	cr_expect_eq(paxshm_fd(NULL), -EINVAL);
	cr_expect_eq(paxshm_next_event(NULL, &event), -EINVAL);
	cr_expect_eq(paxshm_next_event(session, NULL), -EINVAL);
	event.size = 0;
	testbed_lease(0);
	cr_expect_eq(next(), -EINVAL);
	event.size = sizeof(event);
	cr_expect_eq(next(), 1, "it was not taken");

	pid_t pid = fork();
	if (pid == 0)
		_exit(paxshm_fd(session) == -EPERM && next() == -EPERM ? 7 : 1);
	cr_assert_eq(waitpid(pid, &status, 0), pid);
	cr_expect(WIFEXITED(status) && WEXITSTATUS(status) == 7);
}
