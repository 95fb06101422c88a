/* SPDX-License-Identifier: Apache-2.0 */
/*
 * byte_range: the kernel's locks on one shared lock file. A mapping keeps the file open, and with it the locks. Unlike
 * a descriptor, it is not limited by `ulimit -n`, is not inherited by fork(2), and cannot be closed by the program.
 *
 * Used by: range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_BYTE_RANGE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_BYTE_RANGE_H

#include "lib/file/place.h"

#define RANGE_PERMITS_MAX 1023u

struct byte_range {
	struct mount mount;
	uint64_t file, service;   /* hashes */
	unsigned permits, permit; /* as in struct range_request */
	bool is_shared;
	bool only_tests; /* it takes no lock, and fails if another service has one of either kind */
	void *mapping;   /* NULL, or set by byte_range_lock() */
};

/* Returns 0, -EBUSY, -ENOLCK if there are no locks or their daemon does not answer, or another -errno. Whatever it
 * returns, close `fd` first and call byte_range_unlock() later. */
int byte_range_lock(struct byte_range *range, int fd);
void byte_range_unlock(struct byte_range *range);

#endif
