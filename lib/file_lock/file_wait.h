/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_wait: carries out the steps of file_sequence.h in the calling thread, which waits for keys and sleeps through
 * pauses. The caller has begun the sequence. After an error, the handle holds nothing.
 *
 * Used by: lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_WAIT_H
#define PAXSHM_LIB_FILE_LOCK_FILE_WAIT_H

#include "lib/file_lock/file_sequence.h"

/* Acquires the whole lock. Returns as lock_take_key(), or an error of the file system. With PAXSHM_ASYNC it returns
 * LOCAL_WAIT_ASK instead of any wait, and leaves the sequence at its first step. It fills in the holder and the stamps
 * of `got`. */
int file_wait_acquire(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		      struct paxshm_grant *got);

/* These two do the same in two parts, for paxshm_lock_many(). The first acquires only the handle's own key. The second
 * returns -EAGAIN instead of beginning anew, because the caller must first give its other locks back. */
int file_wait_first_key(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
			struct paxshm_grant *got);
int file_wait_rest(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		   struct link_key **links_of_call, struct paxshm_grant *got);

#endif
