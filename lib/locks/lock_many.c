/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_many: paxshm_lock_many(): acquires several locks, all or none.
 *
 * Every caller acquires in the same order, one key at a time, so callers that hold nothing else cannot deadlock
 * (Havender 1968). Programs with different releases of the library rely on that order: it must never change.
 *
 * The agent is told of free locks beforehand, so that it can ask the cluster for all of them at once.
 *
 * Two paths may have two files in opposite order. So the rest of a file's lock (file_exclusion.h) follows all keys, in
 * the order of the files' places. Callers may disagree even about those, so one that waits long there gives all back.
 */
#include "lib/file/place.h"
#include "lib/file_lock/file_sequence.h"
#include "lib/file_lock/file_range.h"
#include "lib/key/agent_grant.h"
#include "lib/locks/lock.h"
#include "lib/private.h"
#include "lib/session/session.h"
#include "shm/session/ring.h"
#include "shm/table/table.h"

#define FILES_PATIENCE_NS (2 * NS_PER_S)

struct wanted {
	struct paxshm_lock_handle *handle;
	size_t index; /* in the caller's arrays */
	struct paxshm_grant grant;
	enum { NOT_HELD, KEY_HELD, HELD } state;
};

/* Orders locks before names, and keys by their bytes; a prefix precedes the longer key. Only paxctl passes one key in
 * both sessions of a job, and the job's own comes first, so that one process of each job waits in the pool. */
static int compare(const void *left, const void *right)
{
	const struct paxshm_lock_handle *a = ((const struct wanted *)left)->handle;
	const struct paxshm_lock_handle *b = ((const struct wanted *)right)->handle;
	int order = a->is_name - b->is_name;

	if (order == 0)
		order = memcmp(a->key, b->key, MIN(a->key_len, b->key_len));
	if (order == 0)
		order = (int)a->key_len - (int)b->key_len;
	if (order == 0)
		order = (a->session->files.job != NULL) - (b->session->files.job != NULL);
	return order;
}

/* Orders the incomplete locks of files by their places, after all others. */
static int compare_places(const void *left, const void *right)
{
	const struct wanted *a = left, *b = right;

	if (a->state == HELD || b->state == HELD)
		return (int)b->state - (int)a->state;
	return (a->handle->partner > b->handle->partner) - (a->handle->partner < b->handle->partner);
}

/* Returns element `i`. The stride comes from the caller, whose structure may be longer than this library's. */
static struct paxshm_grant *grant_at(struct paxshm_grant *grants, size_t i)
{
	return (struct paxshm_grant *)((char *)grants + i * grants->size);
}

static const struct paxshm_session *opened_by_program(const struct paxshm_lock_handle *l)
{
	return l->session->files.job ? l->session->files.job : l->session;
}

static int arguments_check(paxshm_lock_handle *const *locks, size_t n, const struct paxshm_acquire *how,
			   struct paxshm_grant *grants)
{
	int rc = lock_options_check(how);

	if (rc)
		return rc;
	if (how->flags & PAXSHM_ASYNC || (n && !locks))
		return -EINVAL;
	for (size_t i = 0; i < n; i++) {
		rc = handle_check(locks[i]);
		if (rc)
			return rc;
		if (opened_by_program(locks[i]) != opened_by_program(locks[0]))
			return -EINVAL;
		if (grants && (grants->size < sizeof(*grants) || grant_at(grants, i)->size != grants->size))
			return -EINVAL;
	}
	return 0;
}

/* Fills `all` in the order of acquisition. Returns -EINVAL if a key occurs twice. */
static int sort(struct wanted *all, paxshm_lock_handle *const *locks, size_t n)
{
	for (size_t i = 0; i < n; i++)
		all[i] = (struct wanted){ .handle = locks[i], .index = i };
	qsort(all, n, sizeof(*all), compare);
	for (size_t i = 1; i < n; i++)
		if (compare(&all[i - 1], &all[i]) == 0)
			return -EINVAL;
	return 0;
}

static bool any_is_lost(const struct wanted *all, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (handle_state(all[i].handle) == -ESTALE)
			return true;
	return false;
}

/* Waits until the lock can be acquired, and does not keep it. */
static int outwait(struct wanted *w, const struct paxshm_acquire *how, struct wait_limit wait_limit)
{
	int rc = lock_acquire_within(w->handle, how, wait_limit, &w->grant);

	if (rc == 0)
		lock_undo(w->handle);
	return rc;
}

/* Returns whether a fetch could get the lock, because no host has it, or because only other hosts have it, in the
 * shared mode that this call wants too. */
static bool can_be_fetched(const struct paxshm_lock_handle *l, const struct lock_value *v, uint32_t mode)
{
	if (!v->delegation)
		return true;
	return !v->host && mode == PAXSHM_PR && !table_read_own_gate(l->session->tables, l->key, l->key_len);
}

static bool is_idle_here(const struct paxshm_session *s, const struct lock_value *v)
{
	bool has_gate = v->gate >= 1 && v->gate <= s->view.n_gates;

	return has_gate && gate_owner(gate_load_word(&s->view, v->gate)) == 0;
}

bool lock_announce(struct paxshm_lock_handle *l, uint32_t mode)
{
	struct paxshm_session *s = l->session;
	struct lock_value v = { 0 };
	char path[PATH_MAX];

	if (l->is_name || l->limit || s->look_only || table_read(s->tables, l->key, l->key_len, &v) < 0)
		return false;
	if (!can_be_fetched(l, &v, mode))
		return is_idle_here(s, &v);
	struct ring_request r = { .op = REQUEST_FETCH, .call = CALL_NONE, .mode = mode, .key_len = l->key_len };

	memcpy(r.key, l->key, l->key_len);
	if (l->is_file && file_key_path((const char *)l->key, l->key_len, path))
		r.partner = place_of_file(path);
	pthread_mutex_lock(&s->mutex);
	bool is_queued = ring_room(s->rings) > RING_REQUESTS / 4 && ring_push(s->rings, &r);

	pthread_mutex_unlock(&s->mutex);
	return is_queued;
}

/* Announces the locks from `first` on, as far as lock_announce() allows. Returns the first that it has not
 * announced. */
static size_t announce_from(const struct wanted *all, size_t n, size_t first, uint32_t mode)
{
	size_t next = first;

	while (next < n && lock_announce(all[next].handle, mode))
		next++;
	return next;
}

static bool awaits_quorum(const struct paxshm_acquire *how)
{
	return how->no_quorum == PAXSHM_RETRY && !(how->flags & PAXSHM_NOWAIT);
}

/* Acquires all locks, but of a file's lock only the key, unless it is the only lock of the call. Returns n, or the
 * index of the lock that has failed with *ret_rc. */
static size_t acquire_keys(struct wanted *all, size_t n, struct paxshm_acquire how, struct wait_limit wait_limit,
			   int *ret_rc)
{
	size_t i, unannounced = 0;

	if (n > 1)
		how.flags |= LOCK_KEY_ONLY;
	for (i = 0; i < n; i++) {
		struct wanted *w = &all[i];
		bool is_last = i + 1 == n;

		if (unannounced <= i && !is_last)
			unannounced = announce_from(all, n, i, how.mode);
		*ret_rc = lock_acquire_within(w->handle, &how, wait_limit, &w->grant);
		if (*ret_rc)
			break;
		bool is_new = !(w->grant.flags & PAXSHM_REENTERED);
		bool is_incomplete = how.flags & LOCK_KEY_ONLY && w->handle->file && is_new;

		w->state = is_incomplete ? KEY_HELD : HELD;
		if (is_new && !is_last)
			handle_withhold(w->handle, 1);
		/* The call must not wait for a quorum while it holds a lock, because a pool keeps the locks that a
		 * program on a cut-off host holds. acquire_all() gives them back, and waits then. */
		if (awaits_quorum(&how))
			how.no_quorum = PAXSHM_RETURN;
	}
	for (size_t k = 0; k < i; k++)
		if (all[k].state == HELD)
			handle_withhold(all[k].handle, 0);
	return i;
}

/* Takes the rest of each file's lock, in the order of the files' places. Returns as acquire_keys(). The error is
 * -EAGAIN if the caller should give all locks back, and wait for that one alone. */
static size_t complete_files(struct wanted *all, size_t n, const struct paxshm_acquire *how,
			     struct wait_limit wait_limit, int *ret_rc)
{
	struct link_key *links = NULL;
	size_t i = 0;

	while (i < n && all[i].state == HELD)
		i++;
	qsort(all + i, n - i, sizeof(*all), compare_places);
	for (; i < n; i++) {
		struct wanted *w = &all[i];
		struct wait_limit brief = wait_limit;

		if (w->state == HELD)
			continue;
		if (i + 1 < n && compare_places(w, w + 1) == 0) { /* two paths of one file */
			*ret_rc = -EINVAL;
			return i;
		}
		brief.deadline_ns = MIN(wait_limit.deadline_ns, sys_now_ns() + FILES_PATIENCE_NS);
		*ret_rc = lock_complete(w->handle, how, brief, &links, &w->grant);
		w->state = *ret_rc ? NOT_HELD : HELD;
		if (*ret_rc == -ETIMEDOUT && brief.deadline_ns < wait_limit.deadline_ns)
			*ret_rc = -EAGAIN;
		if (*ret_rc)
			return i;
	}
	return n;
}

static void undo_all(struct wanted *all, size_t n)
{
	while (n--) {
		if (all[n].state == HELD) {
			lock_undo(all[n].handle);
		} else if (all[n].state == KEY_HELD) {
			file_sequence_give_back(all[n].handle);
			handle_leave(all[n].handle, false);
		}
		all[n].state = NOT_HELD;
	}
}

/* On failure nothing is held, and *ret_failed is the lock that could not be acquired. */
static int acquire_all(struct wanted *all, size_t n, const struct paxshm_acquire *how, const struct wanted **ret_failed)
{
	bool interrupted = false;
	struct wait_limit wait_limit =
		session_wait_limit(all->handle->session, how->deadline_ns ? how->deadline_ns : NEVER, &interrupted);
	struct paxshm_acquire each = *how;
	int rc = 0;

	each.flags &= ~ACQUIRE_OUTWAITS_MISSING; /* That wait is done below, when no lock is held. */
	while (rc == 0) {
		size_t at = acquire_keys(all, n, each, wait_limit, &rc);

		if (rc == 0)
			at = complete_files(all, n, &each, wait_limit, &rc);
		/* The host may have lost the first locks while it waited for later ones. */
		if (rc == 0 && !any_is_lost(all, n))
			return 0;
		undo_all(all, n);
		bool has_put_off_quorum = rc == -ENETUNREACH && at > 0 && awaits_quorum(how);

		if (rc == -EAGAIN || has_put_off_quorum) {
			rc = outwait(&all[at], &each, wait_limit);
			each.flags |= FILE_HAS_WAITED;
		}
		if (rc)
			*ret_failed = &all[at];
		if (rc && how->flags & ACQUIRE_OUTWAITS_MISSING)
			rc = lock_outwait_missing((*ret_failed)->handle, rc, &each, &wait_limit);
		if (rc == 0)
			qsort(all, n, sizeof(*all), compare);
	}
	return rc;
}

static void report(struct paxshm_grant *grants, const struct wanted *w, int rc, bool failed)
{
	struct paxshm_grant *grant = grant_at(grants, w->index);

	if (rc == 0) {
		grant->flags = w->grant.flags;
		grant->token = w->grant.token;
		memcpy(grant->stamp_ns, w->grant.stamp_ns, sizeof(grant->stamp_ns));
		return;
	}
	grant->flags = failed ? (uint32_t)-rc : 0;
	if (failed && rc == -EBUSY)
		grant->holder = w->grant.holder;
}

int paxshm_lock_many(paxshm_lock_handle *const *locks, size_t n, const struct paxshm_acquire *how,
		     struct paxshm_grant *grants)
{
	static const struct paxshm_acquire defaults = PAXSHM_INIT(defaults);
	const struct wanted *failed = NULL;

	if (!how)
		how = &defaults;
	int rc = arguments_check(locks, n, how, grants);

	if (rc || !n)
		return rc;
	struct wanted *all = calloc(n, sizeof(*all));

	if (!all)
		return -ENOMEM;
	rc = sort(all, locks, n);
	if (rc == 0) {
		rc = acquire_all(all, n, how, &failed);
		for (size_t i = 0; grants && i < n; i++)
			report(grants, &all[i], rc, &all[i] == failed);
	}
	bool is_fatal = failed && rc == -ENETUNREACH && how->no_quorum == PAXSHM_FAIL;
	const struct paxshm_lock_handle *fatal = is_fatal ? failed->handle : NULL;

	free(all);
	if (fatal) /* this comes last, because the fatal handler need not return */
		agent_grant_fail(fatal);
	return rc;
}
