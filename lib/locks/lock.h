/* SPDX-License-Identifier: Apache-2.0 */
/* lock: the steps of an acquire, for lock_many.c and the Python package. */
#ifndef PAXSHM_LIB_LOCKS_LOCK_H
#define PAXSHM_LIB_LOCKS_LOCK_H

#include "lib/file_lock/file_exclusion.h"
#include "lib/file_lock/file_warm.h"
#include "lib/key/local_share.h"

/* A flag for lock_acquire_within(). The first acquire of a handle with `file` then ends when it has the key, and leaves
 * the handle busy. The caller goes on with lock_complete(), or gives the key back and leaves the handle. */
#define LOCK_KEY_ONLY (1u << 22)

/* Tries the uncontended path of either mode on a checked handle. On success it fills in `grant`, which may be NULL. */
ALWAYS_INLINE enum local_lock lock_acquire_at_once(struct paxshm_lock_handle *l, uint32_t mode,
						   struct paxshm_grant *grant)
{
	if (unlikely(l->is_file))
		return file_warm_acquire(l, mode, grant);
	return mode == PAXSHM_EX ? local_lock_acquire(l, grant) : local_share_acquire(l, grant);
}

/* Tries the uncontended release. Returns false if nothing has changed and the caller must take the slow path. */
ALWAYS_INLINE bool lock_release_at_once(struct paxshm_lock_handle *l)
{
	if (unlikely(atom_load_relaxed(&l->writes_back)) || !bias_enter(&l->bias))
		return false;
	/* `depth` and `mode` are loaded separately, because one wide load would stall on the two recent stores. */
	if (unlikely(atom_load_relaxed(&l->depth) != 1))
		return local_lock_release_once(l);
	if (unlikely(l->is_file) && l->file)
		return file_warm_release(l);
	return unlikely(atom_load_relaxed(&l->mode) != PAXSHM_EX) ? local_share_release(l) : local_lock_release(l);
}

/* These take over where the two functions above have failed, for an acquire without options and for a release. */
int lock_acquire_slowly(struct paxshm_lock_handle *l, bool by_agent);
int lock_release_slowly(struct paxshm_lock_handle *l);

/* Validates the options. Returns 0, -EINVAL, or -ENOSYS for an unsupported mode. */
int lock_options_check(const struct paxshm_acquire *how);

/* paxshm_lock_acquire() for checked arguments, as part of a longer call: `wait_limit` replaces the deadline, and the
 * caller applies PAXSHM_FAIL. */
int lock_acquire_within(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
			struct paxshm_grant *grant);

/* Ends such an acquire. Returns as file_wait_rest(). */
int lock_complete(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		  struct link_key **links_of_call, struct paxshm_grant *grant);

/* Follows an acquire with ACQUIRE_OUTWAITS_MISSING that has failed with `rc`. After a wait for missing holders, it
 * returns 0, and *how and *wait_limit describe one more try. Otherwise it returns the result of the acquire. */
int lock_outwait_missing(struct paxshm_lock_handle *l, int rc, struct paxshm_acquire *how,
			 struct wait_limit *wait_limit);

/* Acquires a lock that is idle on this host. Unlike lock_acquire_at_once(), it also serves a new or a shared handle. It
 * waits for no holder, and sends no request. */
bool lock_acquire_if_free(struct paxshm_lock_handle *l, uint32_t mode);

/* Makes the agent fetch the lock if it is free. Only the next acquire wakes the agent, which so finds all
 * announcements at once. Returns false if no later lock is to be announced yet: the ring is filling up, or this lock
 * seems to be held, and the call may never get past it. */
bool lock_announce(struct paxshm_lock_handle *l, uint32_t mode);

/* paxshm_lock_release() for a checked handle, without its wait for the lease after a pause. */
int lock_release_now(struct paxshm_lock_handle *l);

/* Whether a release must first call lease_await_in_pool(). */
bool lock_awaits_pool(struct paxshm_lock_handle *l);

/* paxshm_lock_check() for a call that may block: as lease_await_after_pause(). Also -ECANCELED and -EINTR. */
int lock_check_after_pause(struct paxshm_lock_handle *l);

/* paxshm_lock_undo() for a checked handle. */
int lock_undo(struct paxshm_lock_handle *l);

/* Whether the calling thread holds the key by paxshm_lock() (lock_by_key.c). */
bool lock_held_by_thread(struct paxshm_session *s, const void *key, size_t len);

#endif
