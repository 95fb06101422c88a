/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_file: the hold of one file's lock in one shared lock file. It consists of byte-range locks and a record.
 *
 * Where the kernel's locks do not reach all nodes, an exclusive holder creates a holder file beside the shared lock
 * file. That of a killed holder stays until its service has held the lock again, or somebody removes it.
 *
 * Used by: range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_LOCK_FILE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_LOCK_FILE_H

#include "lib/file/lock_service.h"
#include "lib/file_lock/hidden/tree.h"
#include "lib/file_lock/hidden/turn.h"

#define RANGE_LOCK_NO_USER ((uid_t)-1)
#define HELD_ELSEWHERE "held in another pool"

struct range_request {
	const char *path; /* resolved */
	struct lock_service service;
	bool is_shared;
	bool only_tests;          /* it takes and writes nothing, and fails for any other service's holder */
	unsigned permits, permit; /* a semaphore's limit, and the number of this holder's permit; otherwise 0 */
	struct turn *turn;        /* NULL: the caller does not wait */
	bool has_time;            /* to leave a free file to an earlier waiter, or to wait for a lock daemon */
};

struct range_obstacle {
	uid_t user;    /* of the other service's holder, if it is known. It is good for messages only */
	bool may_last; /* it may never go away by itself, as a killed holder's file, so even a short wait names it */
	char why[HIDDEN_WHY_BYTES];
};

struct range_hold {
	struct range_hold *next;
	struct byte_range range;
	pid_t process;
	uint64_t stamp;
	bool is_recorded;
	bool needs_holder_file; /* byte-range locks do not exclude all who use this shared lock file */
	bool has_holder_file;
	char path[]; /* of the shared lock file */
};

/* Where a hold is taken. */
struct lock_site {
	const struct tree *tree;
	size_t directory;           /* of the shared lock file */
	struct writers writers;     /* to whom that is opened first, if it is this user's */
	uint64_t file;              /* the hash by which it knows the locked file */
	bool path_has_holder_files; /* a higher shared lock file needs them already */
};

/* Returns as range_lock_acquire(), or -ENOENT, -EACCES or -ENXIO if the shared lock file is absent, unreadable or not a
 * regular one. Whatever it returns, it sets *ret to NULL or to a hold that must be released. */
int lock_file_take(const struct lock_site *site, const struct range_request *request, struct range_hold **ret,
		   struct range_obstacle *obstacle);

/* Returns whether the hold keeps out all who conflict with it, and so needs no other shared lock file. */
bool lock_file_serves(const struct range_hold *h);

/* Returns whether another service has acquired the lock exclusively meanwhile. */
bool lock_file_was_taken_by_other(const struct range_hold *h);

/* Frees the hold. `is_valid` is as for range_lock_release(). */
void lock_file_release(struct range_hold *h, bool is_valid);

#endif
