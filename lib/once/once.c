/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/once/once.h"

#include <errno.h>

#include "lib/base/print.h"
#include "lib/convention/socket_places.h"
#include "lib/file/file_key.h"
#include "lib/file/file_system.h"
#include "lib/key/agent_grant.h"
#include "lib/key/deadlock_watch.h"
#include "lib/locks/lock.h"
#include "lib/once/attempt.h"
#include "lib/once/unfinished_input.h"
#include "lib/private.h"
#include "lib/session/files.h"
#include "lib/session/lease.h"
#include "lib/strerror.h"

struct paxshm_once {
	paxshm_lock_handle *lock;
	paxshm_lock_handle *queue; /* This is the job's own lock (ONCE_QUEUE), or NULL. */
	bool has_ended;            /* The attempt has succeeded or failed. */
	char key[FILE_KEY_BYTES];
	struct attempt attempt;
};

/* ---- without a lock ---- */

int paxshm_once_new(const char *path, const struct paxshm_inputs *from, enum once_mode mode, paxshm_once **ret_once)
{
	struct paxshm_once *once = calloc(1, sizeof(*once));

	if (!once)
		return -ENOMEM;
	once->attempt.mode = mode;
	once->attempt.watch = -1;
	int rc = inputs_init(&once->attempt.inputs, from);

	if (rc == 0)
		rc = output_resolve(&once->attempt.output, path);
	if (rc < 0) {
		paxshm_once_free(once);
		return rc;
	}
	file_key_make(once->attempt.output.path, once->key);
	*ret_once = once;
	return 0;
}

void paxshm_once_free(paxshm_once *once)
{
	if (!once)
		return;
	paxshm_once_release(once);
	inputs_release(&once->attempt.inputs);
	free(once);
}

int paxshm_once_look(paxshm_once *once)
{
	return attempt_look(&once->attempt);
}

bool paxshm_once_is_unfinished(paxshm_once *once)
{
	return record_exists(paxshm_once_path(once)) > 0;
}

void paxshm_once_disown(paxshm_once *once)
{
	(void)record_ensure(&once->attempt.record, paxshm_once_path(once), (struct once_stamp){ 0 });
}

const char *paxshm_once_bad_input(const paxshm_once *once)
{
	return once->attempt.inputs.culprit;
}

const char *paxshm_once_path(const paxshm_once *once)
{
	return once->attempt.output.path;
}

const char *paxshm_once_key(const paxshm_once *once)
{
	return once->key;
}

paxshm_lock_handle *paxshm_once_lock(const paxshm_once *once)
{
	return once->lock;
}

paxshm_session *paxshm_once_session(const paxshm_once *once)
{
	return once->lock->session;
}

/* ---- acquiring ---- */

/* One limit covers the waits in both sessions, so that no signal or paxshm_cancel() gets lost between them. */
struct wait {
	struct paxshm_once *once;
	const struct paxshm_acquire *how;
	struct paxshm_grant *grant;
	const struct once_driver *driver;
	struct wait_limit limit;
};

static int acquire(const struct wait *w, paxshm_lock_handle *l, const struct paxshm_acquire *how)
{
	if (w->driver)
		return w->driver->acquire(l->session, (const char *)l->key, l, how);
	return lock_acquire_within(l, how, w->limit, how->mode == PAXSHM_PR ? NULL : w->grant);
}

/* An enclosing lock that the environment names must also be held still, because a background process keeps its
 * environment after the release. */
bool once_waits_for_itself(paxshm_session *s, const char *key)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);
	struct paxshm_who holder = PAXSHM_INIT(holder);
	size_t len = strlen(key);
	uint64_t token;

	if (deadlock_thread_holds(s, key, len))
		return true;
	if (!deadlock_is_enclosed(s, key, len, &token))
		return false;
	if (paxshm_holder(s, key, len, 0, &holder) == 0 && holder.token == token)
		return true;
	return paxshm_look(s, key, len, &info) == 0 && info.mode == PAXSHM_PR && info.owner.pid;
}

/* Waits for the shared lock, and looks at the output under it. So all who have waited for one attempt look at the same
 * time. Returns as attempt_look(), or an error of the acquire. */
static int look_after_holder(const struct wait *w, paxshm_lock_handle *l)
{
	struct paxshm_acquire shared = *w->how;

	shared.mode = PAXSHM_PR;
	shared.flags |= ACQUIRE_ONLY_LOOKS;
	int rc = acquire(w, l, &shared);

	if (rc < 0)
		return rc;
	rc = attempt_look_again(&w->once->attempt);
	(void)lock_undo(l);
	return rc;
}

/* Acquires the exclusive lock unless the work gets done meanwhile. Returns 1 with the lock, 0 or an error. It begins
 * with a try, which is all that a lone caller needs. */
static int acquire_unless_done(const struct wait *w, paxshm_lock_handle *l)
{
	struct paxshm_acquire try = *w->how;
	bool may_wait = !(w->how->flags & PAXSHM_NOWAIT);

	try.flags |= PAXSHM_NOWAIT;
	if (may_wait && try.no_quorum == PAXSHM_FAIL)
		try.no_quorum = PAXSHM_RETURN;
	int rc = acquire(w, l, &try);

	if (rc >= 0)
		return 1;
	if (!may_wait)
		return rc;
	if (rc == -EBUSY && !w->how->deadline_ns && once_waits_for_itself(l->session, (const char *)l->key))
		return -EDEADLK;
	/* A try also fails after a long outage, for which the caller may want to wait. */
	if (rc == -EBUSY || rc == -ENETUNREACH) {
		int state = look_after_holder(w, l);

		if (state <= 0)
			return state;
	} else if (rc != -ETIMEDOUT) { /* After the deadline, there is time for only one more grant: the next one. */
		return rc;
	}
	rc = acquire(w, l, w->how);
	return rc < 0 ? rc : 1;
}

/* The output may be another holder's work: the file system may have hung for longer than the lease, or the previous
 * holder may have made the output a link, which leads to a file with another key. */
static int check_before_moving(const struct wait *w, paxshm_lock_handle *l)
{
	char key[FILE_KEY_BYTES];

	if (w->driver)
		w->driver->before_moving();
	file_key_make(paxshm_once_path(w->once), key);
	if (strcmp(key, w->once->key) != 0)
		return -ESTALE;
	return lock_check_after_pause(l);
}

/* Returns as paxshm_once_acquire(). The first caller in a job's queue only looks. The records of the inputs
 * are searched only here, so that finished work costs no more, and needed work pays once. */
static int begin_under_lock(const struct wait *w, paxshm_lock_handle *l)
{
	struct attempt *a = &w->once->attempt;
	bool is_queue = !key_is_of_file(l->key, l->key_len);
	int state = attempt_look_again(a);

	if (state <= 0)
		return state;
	if (is_queue)
		return 1;
	int rc = unfinished_input_check(&a->inputs, l->session);

	if (rc == 0 && attempt_survey(a))
		rc = check_before_moving(w, l);
	if (rc < 0)
		return rc;
	return attempt_begin(a, state);
}

/* The lock of the queue is the library's own, so it appears in no notice of a deadlock. */
static int ref_lock(const struct wait *w, paxshm_session *s, const char *key, paxshm_lock_handle **ret_lock)
{
	size_t len = strlen(key);
	bool is_queue = !key_is_of_file(key, len);

	if (is_queue && !w->driver)
		return handle_ref(s, key, len, ret_lock);
	return paxshm_lock_ref(s, key, len, ret_lock);
}

/* Returns as paxshm_once_acquire(). Only the result 1 leaves a held lock, in *ret_lock. */
static int lock_if_needed(const struct wait *w, paxshm_session *s, const char *key, paxshm_lock_handle **ret_lock)
{
	paxshm_lock_handle *l;
	int rc = ref_lock(w, s, key, &l);

	if (rc < 0)
		return rc;
	rc = acquire_unless_done(w, l);
	if (rc == -ENETUNREACH && w->how->no_quorum == PAXSHM_FAIL && !w->driver)
		agent_grant_fail(l);
	if (rc > 0) {
		rc = begin_under_lock(w, l);
		if (rc <= 0)
			lock_undo(l);
		if (rc == -ENOSPC && !w->driver) /* A program would take this for a full lock table. */
			rc = -EDQUOT;
	}
	if (rc > 0)
		*ret_lock = l;
	else
		paxshm_lock_unref(l);
	return rc;
}

/* Returns whether the caller may hold the file's lock already. It must then skip the queue, whose first caller may be
 * waiting for that very lock. At a site, every enclosing lock counts: the site's space has another name than the job's,
 * so the right one cannot be recognised yet. The queue saves nothing there, because no node has to join. */
static bool must_skip_queue(paxshm_session *s, const char *key)
{
	size_t len = strlen(key);
	uint64_t token;

	if (s->deadlocks.n_enclosing && socket_places_expect_agent())
		return true;
	return deadlock_thread_holds(files_peek(s, key, len), key, len) || deadlock_is_enclosed(s, key, len, &token);
}

/* Where a job's cluster passes the locks of files on, the caller first queues in that cluster, so that only one node of
 * the job joins the pool. Exclusion never depends on the queue's lock, so its loss is ignored. */
int paxshm_once_acquire(paxshm_once *once, paxshm_session *s, const struct paxshm_acquire *how,
			struct paxshm_grant *grant, const struct once_driver *driver)
{
	char queue[sizeof(ONCE_QUEUE) + FILE_KEY_BYTES];
	bool interrupted = false;
	struct wait w = { .once = once, .how = how, .grant = grant, .driver = driver };
	size_t len = (size_t)file_key_make(paxshm_once_path(once), once->key);
	int rc = file_key_remember(paxshm_once_path(once));

	if (rc < 0)
		return rc;
	w.limit = session_wait_limit(s, how->deadline_ns ? how->deadline_ns : NEVER, &interrupted);
	w.limit.outwaits_agent = !(how->flags & PAXSHM_NOWAIT) && how->no_quorum == PAXSHM_RETRY;
	if (files_are_elsewhere(s, once->key, len)) {
		snprintf(queue, sizeof(queue), ONCE_QUEUE "%s", once->key);
		if (!must_skip_queue(s, once->key)) {
			rc = lock_if_needed(&w, s, queue, &once->queue);
			if (rc <= 0)
				return rc;
		}
		if (driver)
			s = driver->open_files();
		else
			rc = files_route(&s, once->key, len, &w.limit.deadline_ns);
	}
	if (rc >= 0)
		rc = lock_if_needed(&w, s, once->key, &once->lock);
	once->has_ended = rc <= 0;
	if (rc > 0)
		once->attempt.watch = descriptor_above_stdio(once->attempt.watch);
	else
		paxshm_once_release(once);
	return rc;
}

/* ---- after the work ---- */

void paxshm_once_set_lingering(paxshm_once *once, bool lingers)
{
	struct attempt *a = &once->attempt;

	if (record_ensure(&a->record, a->output.path, a->stamp) == 0)
		record_write(&a->record, (struct record_note){ .stamp = a->stamp, .lingers = lingers });
}

/* A lost lock needs no sync, and neither does a forked child, which cannot end the work. */
void paxshm_once_sync(paxshm_once *once)
{
	int rc = paxshm_lock_check(once->lock);

	if (rc != -ESTALE && rc != -EPERM)
		attempt_sync(&once->attempt);
}

int paxshm_once_conclude(paxshm_once *once, enum once_ending ending)
{
	once->has_ended = ending != ONCE_ABANDONED;
	return attempt_conclude(&once->attempt, ending);
}

bool once_has_made_marker(const paxshm_once *once)
{
	return once->attempt.has_made_marker;
}

/* The result of the release is ignored: a lock that is lost after the last check was lost after the work ended. */
static void release(paxshm_lock_handle **l, bool has_ended)
{
	if (!*l)
		return;
	if (has_ended)
		(void)lock_release_now(*l);
	else
		(void)lock_undo(*l);
	paxshm_lock_unref(*l);
	*l = NULL;
}

void paxshm_once_release(paxshm_once *once)
{
	file_system_unwatch(&once->attempt.watch);
	release(&once->lock, once->has_ended);
	release(&once->queue, once->has_ended);
}

int once_finish(paxshm_once *once, enum once_ending ending)
{
	bool done = ending == ONCE_SUCCEEDED, interrupted = false;

	if (done)
		paxshm_once_sync(once);
	int rc = lock_check_after_pause(once->lock);

	file_system_unwatch(&once->attempt.watch); /* a forked child closes its copy, too */
	if (rc == -EINVAL || rc == -EPERM)
		return rc;
	if (rc == -ENETUNREACH && done)
		rc = lease_await_in_pool(once->lock->session, once->lock->incarnation,
					 session_wait_limit(once->lock->session, NEVER, &interrupted));
	if (wait_limit_ended(rc))
		rc = -ENETUNREACH;
	if (rc == 0)
		rc = paxshm_once_conclude(once, ending);
	return MIN(rc, 0);
}

int paxshm_once_end_as(paxshm_once *once, enum once_ending ending)
{
	int rc = once_finish(once, ending);

	if (handle_check(once->lock) < 0) /* A forked child must not release its parent's locks. */
		return rc;
	paxshm_once_free(once);
	if (rc == -ENOSPC)
		strerror_set_session_limit(SESSION_LIMIT_DISK);
	return rc;
}

/* ---- the public calls ---- */

int once_split_options(const struct paxshm_acquire *how, struct paxshm_acquire *ret_how, enum once_mode *ret_mode)
{
	struct paxshm_acquire plain = PAXSHM_INIT(plain);

	if (how && how->size < sizeof(*how))
		return -EINVAL;
	if (how)
		plain = *how;
	bool cleans = plain.flags & PAXSHM_ONCE_CLEAN, resumes = plain.flags & PAXSHM_ONCE_RESUME;

	plain.flags &= ~(PAXSHM_ONCE_CLEAN | PAXSHM_ONCE_RESUME);
	if (lock_options_check(&plain) || plain.flags & PAXSHM_ASYNC || plain.mode == PAXSHM_PR || (cleans && resumes))
		return -EINVAL;
	*ret_how = plain;
	*ret_mode = ONCE_AFRESH;
	if (cleans)
		*ret_mode = ONCE_CLEAN;
	if (resumes)
		*ret_mode = ONCE_RESUME;
	return 0;
}

int paxshm_once_begin_from(paxshm_session *s, const char *path, const struct paxshm_inputs *from,
			   const struct paxshm_acquire *how, struct paxshm_grant *grant, paxshm_once **ret_once)
{
	struct paxshm_acquire plain;
	enum once_mode mode;
	paxshm_once *once;
	int rc = session_check(s);

	if (rc == 0)
		rc = once_split_options(how, &plain, &mode);
	if (rc < 0)
		return rc;
	if (!path || !ret_once || (grant && grant->size < sizeof(*grant)))
		return -EINVAL;
	rc = paxshm_once_new(path, from, mode, &once);
	if (rc < 0)
		return rc;
	rc = paxshm_once_look(once);
	if (rc > 0)
		rc = paxshm_once_acquire(once, s, &plain, grant, NULL);
	if (rc == 1) {
		*ret_once = once;
		return 1;
	}
	if (paxshm_once_bad_input(once)) /* A program cannot learn the path from the error. */
		print_error("paxshm: %s: %s\n", paxshm_once_bad_input(once), once_input_problem(rc));
	paxshm_once_free(once);
	return rc;
}

int paxshm_once_begin(paxshm_session *s, const char *path, const struct paxshm_acquire *how, struct paxshm_grant *grant,
		      paxshm_once **ret_once)
{
	return paxshm_once_begin_from(s, path, NULL, how, grant, ret_once);
}

int paxshm_once_end(paxshm_once *once, int done)
{
	if (!once)
		return -EINVAL;
	return paxshm_once_end_as(once, done ? ONCE_SUCCEEDED : ONCE_FAILED);
}
