/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_service: the cluster that grants the lock of a file. Its holders exclude each other through their agents, and
 * those of other services through the file system. files_service() of lib/session/files.h describes a session's.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_SERVICE_H
#define PAXSHM_LIB_FILE_LOCK_SERVICE_H

#include <stdint.h>

enum lock_service_kind {
	SERVICE_PRIVATE, /* `paxctl job --private`, which excludes no other service */
	SERVICE_JOB,     /* a job without a usable home. It ends with the job, and always takes byte-range locks */
	SERVICE_POOL,
	SERVICE_SITE, /* one space of a site's cluster */
};

struct lock_service {
	enum lock_service_kind kind;
	uint64_t id; /* is the same on all nodes, and changes if the pool or cluster is made anew */
	/* A service with the same place and another id has been replaced by this one. 0: unknown, or a job. */
	uint64_t place;
	const char *directory; /* of a pool, resolved; "": unknown, or no pool */
};

#endif
