/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_exclusion: what the holder of a file's lock has. The key of a file excludes only those who use the same path and
 * the same lock service. So its holder takes up to four things, in this order (file_sequence.h):
 *
 *   1. the key;
 *   2. the second key, from the file's place in its file system, which excludes other paths within the service;
 *   3. the link key, if the file has several hard links (link_key.h);
 *   4. byte-range locks, which exclude other services, unless they are needless (file_range.h).
 *
 * The handle stays busy until it has them all, and is busy again while it gives up all but the first. So no other
 * thread can enter a lock that is incomplete. The second key's handle is in no list and has no depth: it belongs to
 * whoever is alone in the file's handle.
 *
 * In this folder, unless a function says otherwise, the handle is busy, the caller holds no mutex, and the call may
 * wait for the file server.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_EXCLUSION_H
#define PAXSHM_LIB_FILE_LOCK_FILE_EXCLUSION_H

#include "lib/file_lock/file_step.h"
#include "lib/file_lock/hidden/pool_file.h"
#include "lib/file_lock/hidden/range_lock.h"
#include "lib/file_lock/link_key.h"
#include "lib/key/local_lock.h"

#define FILE_PERIOD_S 8u /* for so long a process trusts what it has found out about a file */

struct file_exclusion {
	struct paxshm_lock_handle *second;
	struct link_key *link; /* NULL unless this acquisition has found several links. It is cleared under the mutex */
	uint32_t keys;         /* atomic: how many keys this handle was granted */
	/* The difference between the counts of the two gates. A holder at another path of this host changes it. */
	uint32_t lead;
	uint64_t warm_period; /* in this period, the two keys suffice (file_warm.h) */
	struct range_lock range;
	bool is_lost, was_suspended; /* atomic: the ranges were lost in this acquisition, or may have been */

	/* What is known about the file, and the periods in which it was found out. */
	char *path; /* resolved */
	enum range_need need;
	uint64_t path_period, need_period, single_link_period;

	/* The acquire in progress. */
	struct file_step step;
	uint32_t mode;
	struct turn turn;
	uint32_t refusals;               /* of the byte-range locks, since the keys were last granted */
	uint32_t rounds;                 /* how often it has begun anew */
	bool is_behind_other;            /* it has given the keys back because another service holds the file */
	bool is_path_refreshed;          /* it has called path_refresh() when it already excluded all other holders */
	struct link_key **links_of_call; /* the link keys that the same paxshm_lock_many() has taken, or NULL */
};

/* A new incarnation begins a new period, because another pool may have found this one idle. */
static inline uint64_t file_period(const struct paxshm_session *s)
{
	return (atom_load_relaxed(&s->tables->incarnation) << 32) + lease_second() / FILE_PERIOD_S + 1;
}

/* Any thread may call this. */
static inline uint32_t file_exclusion_keys(const struct paxshm_lock_handle *l)
{
	const struct file_exclusion *x = atom_load_acquire(&l->file);

	return x ? atom_load_relaxed(&x->keys) : 0;
}

/* Sets l->file for a handle with `is_file`, and finds the file's path and its second key. Returns 0, -ENOMEM, -EIO, or
 * -EHOSTDOWN if this process does not know the path of a shortened key. */
int file_exclusion_locate(struct paxshm_lock_handle *l);

/* Completes paxshm_lock_check(), whose result so far is `state`; the handle is not busy. After a suspension, the thread
 * that has acquired the lock asks the file server once. */
int file_exclusion_check(struct paxshm_lock_handle *l, int state);

/* Releases the link key and the second key, as far as they are held. `is_undone` is as for lock_put_key(). */
void file_exclusion_put_later_keys(struct paxshm_lock_handle *l, bool is_undone);

/* Releases all but the key, after the write-back. Returns 0, or -ESTALE if a byte-range lock was lost. */
int file_exclusion_release(struct paxshm_lock_handle *l, bool is_undone);

#endif
