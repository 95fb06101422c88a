/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_server: a queueing model of the NFS server that stores a pool's directory.
 *
 * The server has eight threads, and serves operations in order of arrival. It holds a directory's lock until a change
 * is on disk. An operation that waits for that lock occupies a thread, so one busy directory delays all operations.
 */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_CROWD_FILE_SERVER_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_CROWD_FILE_SERVER_H

#include <stdint.h>

#define FILE_SERVER_THREADS 8u

enum file_operation {
	FILE_DONE, /* ends a list of operations */
	FILE_READ,
	FILE_SYNC,
	/* These take the directory's lock. A change that fails counts as a listing, because it writes nothing. */
	FILE_LIST_POOL,
	FILE_LIST_DATA,
	FILE_LIST_OWNER,
	FILE_CHANGE_POOL,
	FILE_CHANGE_DATA,
	FILE_CHANGE_OWNER,
};

struct file_server {
	uint64_t read_ns, change_ns; /* the mean time of an operation that does not queue; a sync takes `change_ns` */
	uint64_t stalled_until_ns;
	uint64_t random;
	uint64_t threads_free_ns[FILE_SERVER_THREADS], directories_free_ns[FILE_CHANGE_POOL - FILE_LIST_POOL];
};

/* Queues an operation, and returns the time at which it completes. `now_ns` must not decrease between calls. */
uint64_t file_server_submit(struct file_server *s, enum file_operation operation, uint64_t now_ns);

#endif
