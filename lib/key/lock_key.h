/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_key: acquires and releases one key, from a process of this host (local_wait.h) or through the agent.
 *
 * Used by: lock.c for a handle's own key, and lib/file_lock for the keys of a file.
 */
#ifndef PAXSHM_LIB_KEY_LOCK_KEY_H
#define PAXSHM_LIB_KEY_LOCK_KEY_H

#include "lib/key/local_wait.h"

/* Acquires the key of a handle in which the caller is alone, and leaves the depth as it is. With PAXSHM_ASYNC it
 * returns LOCAL_WAIT_ASK instead of asking the agent. `ret_stamps` may be NULL. */
int lock_take_key(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode, bool by_agent,
		  struct wait_limit wait_limit, struct paxshm_who *ret_holder, uint64_t *ret_stamps);

/* Releases such a key. With `is_undone`, it keeps PAXSHM_OWNER_DIED for the next holder. */
void lock_put_key(struct paxshm_lock_handle *l, bool is_undone);

#endif
