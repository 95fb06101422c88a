/* SPDX-License-Identifier: Apache-2.0 */
/*
 * once: work that is done once under the lock of a file, in the steps of marker.h. The agent knows nothing of it.
 */
#include "lib/once/once.h"

#include <errno.h>

#include "lib/file/file_key.h"
#include "lib/file/file_system.h"
#include "lib/once/marker.h"
#include "lib/job/job_names.h"
#include "lib/job/pool_directory.h"
#include "lib/key/agent_grant.h"
#include "lib/locks/lock.h"
#include "lib/private.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "lib/strerror.h"

struct paxshm_once {
	paxshm_lock_handle *lock;
	paxshm_lock_handle *queue; /* the job's own lock (MARKER_QUEUE), or NULL */
	struct marker marker;
};

/* FILE may be another holder's work: the file system may have hung for longer than the lease, or the previous holder
 * may have made FILE a link, which leads to a file with another key. */
static int begin_attempt(struct marker *m, paxshm_lock_handle *l)
{
	char key[FILE_KEY_BYTES];
	int rc = marker_begin(m);

	if (rc <= 0 || !m->is_retry)
		return rc;
	bool has_key = file_key_make(m->path, key) == (int)l->key_len && memcmp(key, l->key, l->key_len) == 0;

	if ((rc = has_key ? lock_check_after_pause(l) : -ESTALE) == 0 &&
	    (rc = marker_retry(m, cluster_kind(l->session->cluster) == CLUSTER_OF_SITE)) == 0)
		return 1;
	file_system_unwatch(&m->watch);
	return rc;
}

/* Acquires the exclusive lock unless the work gets done meanwhile, and then looks again. Returns as
 * paxshm_once_begin(). Only the result 1 leaves a held lock, in *ret_lock. */
static int acquire_if_needed(paxshm_session *s, const char *key, const struct paxshm_acquire *how,
			     struct wait_limit wait_limit, struct paxshm_grant *grant, struct marker *marker,
			     paxshm_lock_handle **ret_lock)
{
	struct paxshm_acquire try = *how, shared = *how;
	bool is_queue = !key_is_of_file(key, strlen(key));
	paxshm_lock_handle *l;
	/* The lock of the queue is the library's own, so it appears in no notice of a deadlock. */
	int rc = (is_queue ? handle_ref : paxshm_lock_ref)(s, key, strlen(key), &l);

	if (rc < 0)
		return rc;
	try.flags |= PAXSHM_NOWAIT;
	shared.mode = PAXSHM_PR;
	shared.flags |= ACQUIRE_ONLY_LOOKS;
	rc = lock_acquire_within(l, &try, wait_limit, grant);
	bool is_held = rc == 0;

	/* A try also fails after a long outage, for which the caller may want to wait. */
	if ((rc == -EBUSY || rc == -ENETUNREACH) && !(how->flags & PAXSHM_NOWAIT) &&
	    (rc = lock_acquire_within(l, &shared, wait_limit, NULL)) == 0) {
		rc = marker_still_needed(marker);
		(void)lock_release_now(l);
		is_held = rc > 0 && (rc = lock_acquire_within(l, how, wait_limit, grant)) == 0;
	}
	if (rc == -ENETUNREACH && how->no_quorum == PAXSHM_FAIL)
		agent_grant_fail(l);
	if (is_held && (rc = is_queue ? marker_still_needed(marker) : begin_attempt(marker, l)) <= 0) {
		lock_undo(l);
		rc = rc == -ENOSPC ? -EDQUOT : rc; /* callers would interpret -ENOSPC as a full lock table */
	}
	if (rc > 0)
		*ret_lock = l;
	else
		paxshm_lock_unref(l);
	return rc;
}

static void release(paxshm_lock_handle *l)
{
	if (l) {
		(void)lock_release_now(l);
		paxshm_lock_unref(l);
	}
}

/* One limit covers the waits in both sessions, so that no signal or paxshm_cancel() gets lost between them. */
static int begin(paxshm_session *s, struct paxshm_once *once, const struct paxshm_acquire *how,
		 struct paxshm_grant *grant)
{
	char queue[sizeof(MARKER_QUEUE) + FILE_KEY_BYTES] = MARKER_QUEUE, *key = queue + strlen(MARKER_QUEUE);
	bool interrupted = false;
	struct wait_limit limit = session_wait_limit(s, how->deadline_ns ? how->deadline_ns : NEVER, &interrupted);
	struct marker *m = &once->marker;
	int rc = marker_needed(m);

	if (rc <= 0 || (rc = file_key_remember(m->path)) < 0)
		return rc;
	size_t len = (size_t)file_key_make(m->path, key);

	limit.outwaits_agent = !(how->flags & PAXSHM_NOWAIT) && how->no_quorum == PAXSHM_RETRY;
	if (files_are_elsewhere(s, key, len) &&
	    (rc = acquire_if_needed(s, queue, how, limit, grant, m, &once->queue)) <= 0)
		return rc;
	if ((rc = files_route(&s, key, len, &limit.deadline_ns)) == 0)
		rc = acquire_if_needed(s, key, how, limit, grant, m, &once->lock);
	if (rc > 0)
		m->watch = descriptor_above_stdio(m->watch);
	else
		release(once->queue);
	return rc;
}

int paxshm_once_begin(paxshm_session *s, const char *path, const struct paxshm_acquire *how, struct paxshm_grant *grant,
		      paxshm_once **ret_once)
{
	struct paxshm_acquire plain = PAXSHM_INIT(plain); /* `how` without the flags of once */
	int rc = session_check(s);

	if (rc < 0)
		return rc;
	if (how && how->size < sizeof(*how))
		return -EINVAL;
	if (how)
		plain = *how;
	bool cleans = plain.flags & PAXSHM_ONCE_CLEAN, resumes = plain.flags & PAXSHM_ONCE_RESUME;

	plain.flags &= ~(PAXSHM_ONCE_CLEAN | PAXSHM_ONCE_RESUME);
	if (!path || !ret_once || lock_options_check(&plain) || plain.flags & PAXSHM_ASYNC || plain.mode == PAXSHM_PR ||
	    (cleans && resumes) || (grant && grant->size < sizeof(*grant)))
		return -EINVAL;
	struct paxshm_once *once = calloc(1, sizeof(*once));

	if (!once)
		return -ENOMEM;
	once->marker.mode = cleans ? MARKER_CLEAN : resumes ? MARKER_RESUME : MARKER_DEFAULT;
	once->marker.find_pool = pool_find_for_files;
	if ((rc = marker_resolve(&once->marker, path)) == 0)
		rc = begin(s, once, &plain, grant);
	if (rc == 1)
		*ret_once = once;
	else
		free(once);
	return rc;
}

paxshm_session *once_session(const paxshm_once *once)
{
	return once->lock->session;
}

/* A lost lock needs no sync, and neither does a forked child, which cannot end the work. */
void once_sync(paxshm_once *once)
{
	int rc = paxshm_lock_check(once->lock);

	if (rc != -ESTALE && rc != -EPERM)
		marker_sync(&once->marker);
}

int paxshm_once_end(paxshm_once *once, int done)
{
	if (once && done)
		once_sync(once);
	int rc = once ? lock_check_after_pause(once->lock) : -EINVAL;
	bool interrupted = false;

	if (once) /* a forked child closes its copy, too */
		file_system_unwatch(&once->marker.watch);
	if (rc == -EINVAL || rc == -EPERM)
		return rc;
	if (rc == -ENETUNREACH && done)
		rc = lease_await_in_pool(once->lock->session, once->lock->incarnation,
					 session_wait_limit(once->lock->session, NEVER, &interrupted));
	if (wait_limit_ended(rc))
		rc = -ENETUNREACH;
	if (rc == 0 && done)
		rc = marker_finish(&once->marker);
	else if (rc == 0)
		marker_abandon(&once->marker);
	/* The result of the release is ignored: a lock that is lost after the check above was lost after the work
	 * ended. */
	release(once->lock);
	release(once->queue);
	free(once);
	if (rc == -ENOSPC)
		strerror_set_session_limit(SESSION_LIMIT_DISK);
	return MIN(rc, 0);
}
