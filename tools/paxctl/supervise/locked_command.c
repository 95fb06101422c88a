/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/locked_command.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/compat.h"
#include "tools/paxctl/common/print_name.h"
#include "tools/paxctl/common/output.h"
#include "tools/paxctl/common/capacity.h"

#define KILLING_MS 500u  /* how long before the end of the lease the command is killed; at most 1/20 of the lease */
#define NO_LEASE_MS 750u /* how often a lease without end is read; at least 1/4 of the lease */

/* ---- all of its locks ---- */

static void set_subject(struct locked_command *h, unsigned i)
{
	h->subject = i;
	h->key = h->keys[i];
}

static int for_each_lock(struct locked_command *h, int (*call)(paxshm_lock_handle *l))
{
	int worst = 0;

	for (unsigned i = 0; i < h->n_locks; i++) {
		int rc = call(h->locks[i]);

		if (rc && worst != -ESTALE && (!worst || rc == -ESTALE)) {
			worst = rc;
			set_subject(h, i);
		}
	}
	return worst;
}

int locked_command_check(struct locked_command *h)
{
	return for_each_lock(h, paxshm_lock_check);
}

int locked_command_release(struct locked_command *h)
{
	return for_each_lock(h, paxshm_lock_release);
}

/* ---- until when ---- */

static void see_lease(struct locked_command *h)
{
	struct paxshm_status st = PAXSHM_INIT(st);

	if (paxshm_status(h->s, 0, &st) < 0)
		return; /* the session has ended: the end of the lease that was read last counts */
	if (st.lease_until_ns == 0) {
		h->lost = true; /* the host gave its lease up; other hosts wait until it would have ended */
		return;
	}
	uint64_t lease_ms = st.host_lease_ns / 1000000, until_ms = st.lease_until_ns / 1000000,
		 killing_ms = lease_ms / 20;
	bool endless = st.lease_until_ns == UINT64_MAX; /* but the host may still give it up */

	killing_ms = MIN(killing_ms, KILLING_MS);
	h->until_ms = endless ? GUARD_NO_END : until_ms > killing_ms ? until_ms - killing_ms : 0;
	h->guard.look_ms = endless ? MAX(lease_ms / 4, NO_LEASE_MS) : 0;
	h->guard.margin_ms = killing_ms;
	h->guard.grace_ms = MIN(h->guard.grace_ms, lease_ms / 2); /* more than half is left of a renewed lease */
}

/* The descriptor becomes readable when the lock may be lost, and stays so until all events are read. */
static void take_events(struct locked_command *h)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	int rc;

	while ((rc = paxshm_next_event(h->s, &event)) == 1)
		if (event.kind == PAXSHM_EVENT_WANTED) { /* somebody stops the name */
			h->guard.stopping = true;
			h->stopped_for_next = event.grant.flags & PAXSHM_STOP_NEXT;
		}
	if (rc < 0) /* the session has ended, and the descriptor stays readable */
		h->guard.event_fd = -1;
}

/* The command's deadline. A lease that is not renewed ends the lock before another host can get it. A change of
 * leader or a restart of the agent does not. */
static uint64_t must_end(struct guard *guard)
{
	struct locked_command *h = (struct locked_command *)guard;
	uint64_t until_ms = h->until_ms;

	if (h->limits_output)
		output_limit(STDOUT_FILENO);
	take_events(h);
	see_lease(h);
	h->lost |= locked_command_check(h) == -ESTALE;
	if (h->lost) /* a new lease of the host does not cover this lock */
		h->until_ms = MIN(h->until_ms, until_ms);
	return h->lost ? MIN(h->until_ms, guard_now_ms() + guard->grace_ms) : h->until_ms;
}

void locked_command_init(struct locked_command *h, struct lock_options *options)
{
	*h = (struct locked_command){
		.guard = { .must_end = must_end,
			   .event_fd = -1,
			   .grace_ms = options->grace_ms,
			   .ends_with_foreground = options->ends_with_us },
		.options = options,
		.n_locks = 1 + options->n_also,
		.until_ms = GUARD_NO_END,
	};
	h->guard.stop_grace_ms = options->grace_ms;
	for (unsigned i = 0; i < h->n_locks; i++)
		escape_key(lock_options_key(options, i), strlen(lock_options_key(options, i)), h->keys[i]);
	set_subject(h, 0);
}

void locked_command_open(struct locked_command *h)
{
	const struct paxshm_acquire *how = &h->options->how;

	if (how->flags & PAXSHM_NOWAIT)
		h->s = open_session(h->options->common, PAXSHM_KEEP_LIFE);
	else
		h->s = await_session(h->options->common, PAXSHM_KEEP_LIFE | PAXSHM_WAIT, how->deadline_ns);
	if (h->s)
		return;
	fprintf(stderr, "paxctl: timed out: %s\n", paxshm_open_reason());
	exit(EXIT_NO_AGENT);
}

bool locked_command_begin(struct locked_command *h)
{
	h->guard.event_fd = paxshm_fd(h->s);
	see_lease(h); /* limits grace_ms to half of the lease */
	h->lost |= locked_command_check(h) != 0;
	return !h->lost;
}

static paxshm_session *reporting;

static void cancel_report(int sig)
{
	(void)sig;
	paxshm_cancel(reporting);
}

/* The timer repeats, because a cancel does not affect a call that begins later. */
int locked_command_report_until(struct locked_command *h, const struct paxshm_name_report *report, uint64_t until_ms)
{
	uint64_t now_ms = guard_now_ms(), left_ms = until_ms > now_ms ? until_ms - now_ms : 1;
	struct itimerval timer = { .it_interval = { 0, 1000 },
				   .it_value = { (time_t)(left_ms / 1000), (suseconds_t)(left_ms % 1000 * 1000) } };
	struct sigaction old;
	sigset_t alarm_only, mask;

	reporting = h->s;
	sigemptyset(&alarm_only);
	sigaddset(&alarm_only, SIGALRM);
	sigaction(SIGALRM, &(struct sigaction){ .sa_handler = cancel_report }, &old);
	setitimer(ITIMER_REAL, &timer, NULL);
	sigprocmask(SIG_UNBLOCK, &alarm_only, &mask);
	int rc = paxshm_name_report(h->locks[0], report, NULL);

	setitimer(ITIMER_REAL, &(struct itimerval){ 0 }, NULL);
	sigprocmask(SIG_SETMASK, &mask, NULL);
	sigaction(SIGALRM, &old, NULL);
	return rc;
}

/* ---- the way to it ---- */

/* Also between two starts of its program, and while that cannot end: then pid is 0. */
static int find_name_holder(struct locked_command *h, struct paxshm_who *ret)
{
	struct paxshm_name_info info = PAXSHM_INIT(info);
	int rc = name_look(h->s, h->options->key, &info);

	*ret = info.who;
	return rc == 0 && !info.who.host_id ? -ESRCH : rc; /* hosts wait for it, and none has it yet */
}

/* This host knows of no holder: with a quorum, the lock is granted at once. */
static bool is_free(struct locked_command *h, unsigned i)
{
	const char *key = lock_options_key(h->options, i);
	struct paxshm_lock_info info = PAXSHM_INIT(info);

	if (h->options->is_name)
		return find_name_holder(h, &(struct paxshm_who){ 0 }) == -ESRCH;
	int rc = paxshm_look(h->s, key, strlen(key), &info);
	return rc == -ESRCH || (rc == 0 && (info.flags & PAXSHM_KEPT || (!info.holders && !info.owner.host_id)));
}

static bool all_are_free(struct locked_command *h)
{
	for (unsigned i = 0; i < h->n_locks; i++)
		if (!is_free(h, i))
			return false;
	return true;
}

#define QUIET 4 /* leases are renewed after 1/8 of their length: after 1/4 without news, the host is cut off */

/* Whether the majority is unreachable. `surely`: as the agent says, which knows it only after a whole lease. */
static bool is_cut_off(struct locked_command *h, bool surely)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	int rc = paxshm_status(h->s, 0, &st);

	if (rc < 0)
		return rc == PAXSHM_NO_QUORUM;
	if (!st.quorum || st.lease_until_ns == UINT64_MAX)
		return !st.quorum;
	return !surely && paxshm_deadline_ms(0) > st.fresh_as_of_ns + st.host_lease_ns / QUIET;
}

int locked_command_adopt(struct locked_command *h, int pidfd)
{
	return pidfd < 0 ? 0 : paxshm_adopt(h->s, pidfd);
}

static int adopt_foreground(struct locked_command *h, const struct foreground *f)
{
	int pidfd = compat_pidfd_open(f->pid);
	int rc = locked_command_adopt(h, pidfd);

	if (pidfd >= 0)
		close(pidfd);
	return rc;
}

int locked_command_acquire(struct locked_command *h, const struct foreground *f)
{
	/* Without a wait there is nothing to show; but the foreground process of a name may outlive this process,
	 * and ends what is left. */
	if (!h->shows_foreground && (h->options->is_name || !all_are_free(h) || is_cut_off(h, true)))
		h->shows_foreground = adopt_foreground(h, f) == 0;
	for (unsigned i = 0; i < h->n_locks; i++)
		h->grants[i] = (struct paxshm_grant)PAXSHM_INIT(h->grants[i]);
	int rc = paxshm_lock_many(h->locks, h->n_locks, &h->options->how, h->grants);

	for (unsigned i = 0; rc && i < h->n_locks; i++)
		if (h->grants[i].flags)
			set_subject(h, i);
	return rc;
}

/* ---- what to say ---- */

static int find_holder(struct locked_command *h, struct paxshm_who *ret)
{
	const char *key = lock_options_key(h->options, h->subject);

	ret->size = sizeof(*ret);
	return h->options->is_name ? find_name_holder(h, ret) : paxshm_holder(h->s, key, strlen(key), 0, ret);
}

/* Says who holds the lock, if known, or that there is no quorum, which is no conflict. Returns the exit status. */
static int say_conflict(struct locked_command *h, int rc)
{
	struct paxshm_who who = h->grants[h->subject].holder;
	bool late = rc == -ETIMEDOUT;
	const char *begin = late ? "timed out: " : "";

	if (is_cut_off(h, !late) || (late && is_free(h, h->subject))) {
		fprintf(stderr, "paxctl: %s: %s%s\n", h->key, begin, no_quorum_text());
		return EXIT_NO_QUORUM;
	}
	if (late && find_holder(h, &who) < 0)
		fprintf(stderr, "paxctl: %s: timed out\n", h->key); /* the holder is just changing */
	else if (who.pid)
		fprintf(stderr, "paxctl: %s: %sheld by pid %u on %s\n", h->key, begin, who.pid, who.host);
	else
		fprintf(stderr, "paxctl: %s: %sheld on %s\n", h->key, begin, who.host[0] ? who.host : "another host");
	return h->options->conflict;
}

int locked_command_refused(struct locked_command *h, int rc)
{
	if (rc == -ENOSPC && h->options->is_name)
		return fail_for_name_room(h->s, h->key, rc);
	return rc == -EBUSY || rc == -ETIMEDOUT ? say_conflict(h, rc) : fail_for_room(h->s, h->key, rc);
}
