/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/watcher_lock.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/private.h"
#include "lib/process/compat_pidfd.h"
#include "lib/process/process_stat.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/conflict.h"
#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/supervise/watcher_socket.h"

/* A pid and a start time identify a process only on its node, because nodes that boot together can have the same ones.
 * The holder need not be on this host, because a node may have several agents. */
static bool is_process(paxshm_session *s, const struct paxshm_who *who, pid_t pid, const struct process_stat *st)
{
	return who->pid == (uint32_t)pid && who->start_time == st->start && is_on_this_node(s, who);
}

bool process_holds_lock(paxshm_session *s, const char *key, pid_t pid)
{
	size_t len = strlen(key);
	size_t n_listed = (size_t)MAX(paxshm_holders(s, key, len, NULL, 0), 0);
	/* One more entry receives the answer of paxshm_holder(). */
	struct paxshm_who *holders = calloc(n_listed + 1, sizeof(*holders));
	struct process_stat st;
	bool holds = false;

	if (holders && process_stat(pid, &st)) {
		holders[0].size = holders[n_listed].size = sizeof(*holders);
		(void)!paxshm_holders(s, key, len, holders, n_listed);
		(void)!paxshm_holder(s, key, len, 0, &holders[n_listed]);
		for (size_t i = n_listed + 1; i-- > 0;)
			holds |= is_process(s, &holders[i], pid, &st);
	}
	free(holders);
	return holds;
}

/* Acquires the lock and its twin, if it has one. While the watcher waits, its session adopts the foreground process, so
 * that lists of waiters show that one. The program is adopted only afterwards: if the watcher were killed while it is
 * queued, its session would live on with the program, and get a lock that no watcher keeps. */
static int take_lock(struct watcher *w, const struct wanted wanted[2], struct paxshm_grant grants[2])
{
	const char *key = w->plan->common->key;
	int foreground = compat_pidfd_open(getppid());
	int rc = paxshm_adopt(w->s, foreground);

	close(foreground);
	if (rc)
		return rc;
	rc = paxshm_lock_ref(w->s, key, strlen(key), &w->handle);
	if (rc)
		return rc;
	paxshm_lock_handle *handles[] = { w->handle, w->twin.handle };

	rc = conflict_acquire(wanted, handles, w->twin.handle ? 2 : 1, &w->plan->lock->how, grants);
	if (rc)
		return rc;
	return paxshm_adopt(w->s, w->plan->pidfd);
}

static int say_already_locked(const struct watcher *w, const char *text)
{
	print_error("paxctl: %s: process %d has already locked this key, and has not unlocked it (subshells share $$, "
		    "so use $BASHPID there; threads share their pid)\n",
		    text, (int)w->plan->lock->pid);
	return EXIT_OS;
}

/* Opens the socket for paxctl unlock and the session, and returns an exit status. The socket is bound first, so of two
 * requests for one process and key, the second fails even while the first still waits. */
static int prepare(struct watcher *w, const char *text)
{
	struct lock_options *o = w->plan->lock;
	struct paxshm_status st = PAXSHM_INIT(st);

	w->listener = watcher_listen(watcher_address_of_lock(o->common, o->pid));
	if (w->listener == -EADDRINUSE)
		return say_already_locked(w, text);
	if (w->listener < 0)
		return fail(text, w->listener);
	w->s = open_to_acquire(o->common, 0, &o->how);
	if (process_holds_lock(w->s, o->key, o->pid))
		return say_already_locked(w, text);
	int status = plain_key_prepare(w->s, o, 0, &w->twin);

	if (status)
		return status;
	if (watcher_refuses_first_process(w))
		return EXIT_OS;
	(void)paxshm_status(w->s, 0, &st);
	w->uid = st.uid;
	if (w->plan->kill)
		paxshm_declare(w->s, SESSION_PAUSES_PROCESS, 0);
	return 0;
}

/* Prints who holds the lock or its twin, and returns the exit status. */
static int say_conflict(const struct watcher *w, const struct wanted wanted[2], struct paxshm_grant grants[2], int rc)
{
	size_t refused = grants[1].flags ? 1 : 0;
	int status = conflict_report(&wanted[refused], rc, &grants[refused].holder);

	return status == EXIT_CONFLICT ? w->plan->lock->conflict : status;
}

int watcher_lock_take(struct watcher *w)
{
	const struct lock_options *o = w->plan->lock;
	struct paxshm_grant grants[2] = { PAXSHM_INIT(grants[0]), PAXSHM_INIT(grants[1]) };
	uint64_t begin_ms = guard_now_ms();
	char text[ESCAPED_MAX];

	escape_key(o->key, strlen(o->key), text);
	int status = prepare(w, text);

	if (status)
		return status;
	const struct wanted wanted[] = { { .s = w->s, .key = o->key },
					 { .s = w->twin.s, .key = w->twin.key, .shown = o->key } };
	int rc = take_lock(w, wanted, grants);

	if (rc == -EBUSY || rc == -ETIMEDOUT)
		return say_conflict(w, wanted, grants, rc);
	if (rc == -ESRCH)
		return watcher_say_program_has_ended(w, text);
	if (rc)
		return fail_for_room(w->s, text, rc);
	if (o->verbose)
		print_error("paxctl: %s: got the lock after %.3f s\n", text,
			    (double)(guard_now_ms() - begin_ms) / 1000);
	if (grants[0].flags & PAXSHM_OWNER_DIED)
		print_error("paxctl: %s: the last holder ended without unlocking: check the data\n", text);
	w->token = grants[0].token;
	return 0;
}

/* The watcher calls exit() as a program does, so that a pool's agent leaves before the job's script ends. */
void watcher_lock_release_and_exit(struct watcher *w, int connection)
{
	uint8_t answer[2] = { 0 };
	int rc = -ESTALE;

	if (w->s)
		rc = watcher_call_handles(w, paxshm_lock_release, paxshm_lock_undo);
	if (rc == PAXSHM_NO_QUORUM)
		answer[0] = WATCHER_IS_UNSURE;
	if (rc)
		answer[1] = EXIT_LOST;
	watcher_close_session(w);
	close(w->listener);
	(void)!write(connection, answer, sizeof(answer));
	exit(0);
}
