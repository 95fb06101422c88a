/* SPDX-License-Identifier: Apache-2.0 */
/* Calls that return an error but may still take effect, as "Calls that end early" in paxshm(7) describes them. */
#define _GNU_SOURCE
#include <pthread.h>
#include <signal.h>
#include <sys/time.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/lib/async_events.h"

RIG_SUITE(uncertain);

#define KEY "/scratch/projects/climate/ensemble-0041/member-017/restart/ocean.nc"
#define SLOW 4 /* an observer: the cluster goes on while its agent is stopped */

static paxshm_session *volatile to_cancel;

static void on_alarm(int signal)
{
	(void)signal;
	if (to_cancel)
		paxshm_cancel(to_cancel);
}

/* Makes the session's waits fail with `rc`, until end_waits(s, 0). For -ENOTCONN, a stopped agent is enough. */
static void end_waits(paxshm_session *s, int rc)
{
	struct timeval every = { .tv_usec = rc == -ECANCELED || rc == -EINTR ? 5000 : 0 };

	to_cancel = rc == -ECANCELED ? s : NULL;
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = on_alarm }, NULL);
	setitimer(ITIMER_REAL, &(struct itimerval){ every, every }, NULL);
}

static paxshm_session *open_for(int rc)
{
	struct paxshm_options options = { .size = sizeof(options), .socket = rig->host[SLOW].socket };
	paxshm_session *s = NULL;

	options.flags = rc == -EINTR ? PAXSHM_INTERRUPTIBLE : 0;
	options.agent_timeout_ms = rc == -ENOTCONN ? 100 : 0;
	RIG_WAIT(paxshm_open(&s, &options) == 0);
	return s;
}

static void start(void)
{
	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
}

static paxshm_lock_handle *held(paxshm_session *s)
{
	paxshm_lock_handle *l = handle_of(s, KEY);

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	return l;
}

static char value_of(paxshm_lock_handle *l)
{
	char value = 0;
	size_t len;

	cr_assert_eq(paxshm_lock_value(l, &value, 1, &len), 0);
	return value;
}

static void write_fails(paxshm_session *s, paxshm_lock_handle *l, char value, int rc)
{
	end_waits(s, rc);
	cr_assert_eq(paxshm_lock_set_value(l, &value, 1), rc);
	end_waits(s, 0);
}

Test(uncertain, the_next_read_shows_a_write_that_has_failed)
{
	static const int errors[] = { -ECANCELED, -EINTR, -ENOTCONN };

	start();
	for (size_t i = 0; i < ARRAY_LEN(errors); i++) {
		paxshm_session *s = open_for(errors[i]);
		paxshm_lock_handle *l = held(s);

		cr_assert_eq(paxshm_lock_set_value(l, "-", 1), 0);
		rig_signal_agent(SLOW, SIGSTOP);
		write_fails(s, l, 'w', errors[i]);
		rig_signal_agent(SLOW, SIGCONT);
		cr_expect_eq(value_of(l), 'w', "after %d", errors[i]);
		paxshm_close(s);
	}
	rig_end();
}

static void expect_read_to_wait(paxshm_session *s, paxshm_lock_handle *l)
{
	end_waits(s, -ECANCELED);
	cr_expect_eq(paxshm_lock_value(l, &(char){ 0 }, 1, &(size_t){ 0 }), -ECANCELED);
	end_waits(s, 0);
}

static void signal_voters(int signal)
{
	for (unsigned n = 1; n < SLOW; n++)
		rig_signal_agent(n, signal);
}

/* The next holder on the same host gets the lock while the failed write is still pending. The write waits first in the
 * session's request ring, and in the second part at the stopped voters. */
Test(uncertain, a_write_that_has_failed_does_not_change_what_the_next_holder_has_read)
{
	start();
	paxshm_session *s = open_for(-ECANCELED), *next = rig_open(SLOW);
	paxshm_lock_handle *l = held(s);

	cr_assert_eq(paxshm_lock_set_value(l, "-", 1), 0);
	rig_signal_agent(SLOW, SIGSTOP);
	write_fails(s, l, 'r', -ECANCELED);
	cr_assert_eq(paxshm_lock_release(l), 0);
	paxshm_lock_handle *after = held(next);

	rig_signal_agent(SLOW, SIGCONT);
	cr_expect_eq(value_of(after), '-');
	cr_assert_eq(paxshm_lock_release(after), 0);

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(value_of(l), '-');
	signal_voters(SIGSTOP);
	uint64_t requests = rig_requests(SLOW);

	write_fails(s, l, 'v', -ECANCELED);
	expect_read_to_wait(s, l);
	RIG_WAIT(rig_requests(SLOW) == requests + 2, "the agent has finished with the first");
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_assert_eq(paxshm_lock_acquire(after, NULL, NULL), 0);
	expect_read_to_wait(next, after);
	RIG_WAIT(rig_requests(SLOW) == requests + 3);
	signal_voters(SIGCONT);
	cr_expect_eq(value_of(after), 'v');
	paxshm_close(s);
	paxshm_close(next);
	rig_settle(0);
	rig_end();
}

static struct paxshm_name_info name_seen_by(paxshm_session *s)
{
	struct paxshm_name_info info = PAXSHM_INIT(info);

	(void)paxshm_find(s, KEY, strlen(KEY), NULL, &info);
	return info;
}

Test(uncertain, an_address_is_published_and_a_program_is_stopped)
{
	start();
	paxshm_session *s = open_for(-EINTR), *other = rig_open(1);

	cr_assert_eq(paxshm_register(s, KEY, strlen(KEY)), 0);
	rig_signal_agent(SLOW, SIGSTOP);
	end_waits(s, -EINTR);
	cr_assert_eq(paxshm_publish(s, "node7:7000"), -EINTR);
	end_waits(s, 0);
	rig_signal_agent(SLOW, SIGCONT);
	RIG_WAIT(strcmp(name_seen_by(other).address, "node7:7000") == 0);

	cr_assert_eq(paxshm_stop(other, KEY, strlen(KEY), 0, paxshm_deadline_ms(50)), -ETIMEDOUT);
	RIG_WAIT(name_seen_by(other).state == PAXSHM_NAME_STOPPING);
	cr_expect_eq(next_event(s).kind, PAXSHM_EVENT_WANTED);
	paxshm_close(s);
	paxshm_close(other);
	rig_end();
}

static void *call_holder(void *s)
{
	struct paxshm_message reply = PAXSHM_INIT(reply);
	static int rc;

	rc = paxshm_call(s, "lock:" KEY, "last", 4, 0, &reply);
	return &rc;
}

Test(uncertain, a_message_has_arrived_when_the_session_ends)
{
	struct paxshm_message m = PAXSHM_INIT(m);
	pthread_t caller;
	void *rc;

	start();
	paxshm_session *s = rig_open(SLOW), *receiver = rig_open(1);

	held(receiver);
	cr_assert_eq(paxshm_recv(receiver, &m, 1), -ETIMEDOUT);
	cr_assert_eq(pthread_create(&caller, NULL, call_holder, s), 0);
	cr_assert_eq(paxshm_recv(receiver, &m, paxshm_deadline_ms(RIG_TIMEOUT_MS)), 0);
	rig_kill_host(SLOW);
	pthread_join(caller, &rc);
	cr_expect_eq(*(int *)rc, -ENOTCONN);
	paxshm_close(s);
	paxshm_close(receiver);
	rig_end();
}
