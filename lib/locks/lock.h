/* SPDX-License-Identifier: Apache-2.0 */
/* lock: the steps of an acquire, for lock_many.c. */
#ifndef PAXSHM_LIB_LOCKS_LOCK_H
#define PAXSHM_LIB_LOCKS_LOCK_H

#include "lib/locks/handle.h"

/* 0, -EINVAL or -ENOSYS. */
int lock_options_check(const struct paxshm_acquire *how);

/* paxshm_lock_acquire() for checked arguments, as part of a longer call: `wait_limit` replaces the deadline, and the
 * caller applies PAXSHM_FAIL. */
int lock_acquire_within(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
			struct paxshm_grant *grant);

/* Undoes an acquire that the program has not seen. Unlike a release, it keeps PAXSHM_OWNER_DIED for the next holder. */
void lock_undo(struct paxshm_lock_handle *l);

/* Whether the calling thread holds the key by paxshm_lock() (lock_by_key.c). */
bool lock_held_by_thread(struct paxshm_session *s, const void *key, size_t len);

#endif
