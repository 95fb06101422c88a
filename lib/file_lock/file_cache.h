/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_cache: keeps an NFS or BeeGFS client's cache of a file consistent with the file's lock. A holder sees
 * what holders on other hosts did to the file, and its own writes reach the server before it releases the lock.
 *
 * No other host can have held the lock within one delegation, so a process refreshes once in each. The first token of a
 * delegation identifies it. In a pool it refreshes once in each streak, which is a series of delegations that no other
 * host has interrupted (the agent's streak.c). The same must hold for the file's later keys, and no other lock service
 * may have had the byte-range locks (file_exclusion.h).
 *
 * Each release writes back, because the agent may give an idle lock away at any time. For a holder that dies, the
 * kernel writes back the files that it had open, before the agent learns of the death.
 *
 * A relative path that names an existing file gets the same care, but no second key. Whether it does is decided once in
 * each delegation, so that the warm path of other keys has no system call.
 *
 * These calls may wait for the file server, so the caller holds no mutex and is not inside the handle's bias.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_CACHE_H
#define PAXSHM_LIB_FILE_LOCK_FILE_CACHE_H

#include "shm/atom.h"
#include "lib/file/file_key.h"
#include "lib/key/handle.h"

/* Returns whether this is the handle's first acquisition in the current delegation, or its key may have become a file's
 * since the last one. Both terms of the sum only grow. The handle has just acquired its lock at a gate. */
static inline bool file_cache_refresh_is_due(const struct paxshm_lock_handle *l)
{
	return unlikely(atom_load_relaxed(&l->terms->base) + file_key_heads != l->refreshed);
}

/* Refreshes the cache. Call it after a grant, and before the program learns of the grant. */
void file_cache_refresh(struct paxshm_lock_handle *l);

/* The same for a handle that is busy, and only if that is due. */
void file_cache_refresh_if_due(struct paxshm_lock_handle *l);

/* Ensures that whatever the holder changes gets a newer time stamp than the changes of other hosts. Clients that detect
 * changes only by time stamps then also notice changes to files other than the locked one. On NFS 3, a refresh includes
 * this wait. */
void file_cache_await_tick(const struct paxshm_lock_handle *l);

/* Call it before the handle releases its lock or lets others share it. */
void file_cache_write_back(const struct paxshm_lock_handle *l);

#endif
