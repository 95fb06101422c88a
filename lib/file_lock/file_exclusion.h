/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_exclusion: the key of a file excludes only those who use the same path and the same lock service. So its holder
 * takes up to three things, in this order:
 *
 *   1. the key;
 *   2. the second key, from the file's place in its file system, which excludes other paths within the service;
 *   3. byte-range locks, which exclude other services (hidden/range_lock.h), unless they are needless.
 *
 * The handle stays busy until it has all three, and is busy again while it gives up the last two. So no other thread
 * can enter a lock that is incomplete. The second key's handle is in no list and has no depth: it belongs to whoever is
 * alone in the file's handle.
 *
 * Used by: lock.c, lock_many.c, convert.c and async.c. Unless a function says otherwise, the handle is busy, the caller
 * holds no mutex, and the call may wait for the file server.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_EXCLUSION_H
#define PAXSHM_LIB_FILE_LOCK_FILE_EXCLUSION_H

#include "lib/file_lock/hidden/range_lock.h"
#include "lib/key/local_lock.h"

struct file_exclusion {
	struct paxshm_lock_handle *second;
	uint32_t keys; /* atomic: how many of the two are held */
	/* The difference between the counts of the two gates. A holder at another path of this host changes it. */
	uint32_t lead;
	uint64_t located, decided; /* the periods in which the second key and `need` were found */
	enum range_need need;
	uint32_t refusals;           /* of the byte-range locks, in this acquire */
	bool is_lost, was_suspended; /* atomic: they were lost in this acquisition, or may have been */
	struct range_lock range;
};

/* Any thread may call this. */
static inline uint32_t file_exclusion_keys(const struct paxshm_lock_handle *l)
{
	const struct file_exclusion *x = atom_load_acquire(&l->file);

	return x ? atom_load_relaxed(&x->keys) : 0;
}

/* The uncontended paths, for a handle with `is_file` that is not busy. They make no system call. The caller of the
 * second has entered the bias, and the depth is 1. */
enum local_lock file_exclusion_acquire_at_once(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant);
bool file_exclusion_release_at_once(struct paxshm_lock_handle *l);

/* Precedes the request for the key, and sets l->file if the key has a path. Returns 0 or -ENOMEM. */
int file_exclusion_prepare(struct paxshm_lock_handle *l);

/* Records that the next of the two keys has been granted. The caller may hold the mutex. */
void file_exclusion_count_key(struct paxshm_lock_handle *l);

/* Follows the grant of the key, and waits for the rest. With PAXSHM_ASYNC it asks no agent and waits for no holder.
 * After an error it has given all back; -EAGAIN means that the acquire must begin anew. */
int file_exclusion_complete(struct paxshm_lock_handle *l, const struct paxshm_acquire *how,
			    struct wait_limit wait_limit, struct paxshm_who *ret_holder);

/* Tries the last step once. Returns 0, -EINPROGRESS if it is to be repeated after file_exclusion_pause_ns(), -EAGAIN as
 * above, or the error that ends the acquire. It gives no key back. */
int file_exclusion_try_range(struct paxshm_lock_handle *l, const struct paxshm_acquire *how);
uint64_t file_exclusion_pause_ns(struct paxshm_lock_handle *l);

/* Sleeps for that time. Returns as session_wait_over(). */
int file_exclusion_pause(struct paxshm_lock_handle *l, struct wait_limit wait_limit);

/* Gives back all that an incomplete acquire holds. */
void file_exclusion_give_back(struct paxshm_lock_handle *l);

/* Replaces the byte-range locks with new ones in the handle's mode. After an error, the old ones stay. */
int file_exclusion_renew_range(struct paxshm_lock_handle *l, bool has_converted);

/* Completes paxshm_lock_check(), whose result so far is `state`; the handle is not busy. After a suspension, the thread
 * that has acquired the lock asks the file server once. */
int file_exclusion_check(struct paxshm_lock_handle *l, int state);

/* Releases all but the key, after the write-back. Returns 0, or -ESTALE if a byte-range lock was lost. */
int file_exclusion_release(struct paxshm_lock_handle *l, bool is_undone);

#endif
