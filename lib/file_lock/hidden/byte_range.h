/* SPDX-License-Identifier: Apache-2.0 */
/*
 * byte_range: the kernel's locks on one shared lock file. A mapping keeps the file open, and with it the locks. Unlike
 * a descriptor, it is not limited by `ulimit -n`, is not inherited by fork(2), and cannot be closed by the program.
 * A descriptor is kept instead for a directory, and on an overlay, where a mapping refers to the file underneath.
 *
 * Used by: lock_file.c, directory_hold.c, turn.c and paxctl check.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_BYTE_RANGE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_BYTE_RANGE_H

#include <sys/types.h>

#include "lib/file/place.h"

#define RANGE_PERMITS_MAX 1023u

enum byte_range_purpose {
	BYTE_RANGE_HOLD,
	BYTE_RANGE_TEST, /* it takes no lock, and fails if another service has one of either kind */
	BYTE_RANGE_WAIT, /* it shows for a few seconds that this service waits for the file */
};

struct byte_range {
	struct mount mount;
	uint64_t file, service; /* hashes */
	enum byte_range_purpose purpose;
	unsigned permits, permit; /* as in struct range_request */
	bool is_shared;
	bool is_read_only; /* the descriptor is, so it can take no write lock */
	bool is_on_directory;
	bool looks_for_waiters;

	/* These are set by byte_range_lock(). */
	bool has_waiters;
	bool excludes_readers; /* a reader had to lock as a writer, because a writer of its service is still there */
	void *mapping;
	int fd;      /* 0: none */
	ino_t inode; /* of `fd` */
};

/* Returns 0, -EBUSY, -ENOLCK if there are no locks, -ETIMEDOUT if their daemon does not answer, or another -errno.
 * Whatever it returns, close `fd` first and call byte_range_unlock() later. */
int byte_range_lock(struct byte_range *range, int fd);
void byte_range_unlock(struct byte_range *range);

#endif
