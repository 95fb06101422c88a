/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fence: the process that keeps a program from writing when another host may have its lock. Shortly before the lease
 * ends, it pauses each program that is inside a lock, with its descendants. It continues them if the lease is renewed,
 * and kills them if the lock is lost. lib/base/lease_times.h has the timeline.
 *
 * It reads only shared memory and /proc, so it needs neither the agent nor a file server. It outlives its keeper for as
 * long as a program may be inside a lock, or until the next keeper's fence replaces it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_FENCE_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_FENCE_H

#include "shm/segment.h"
#include "tools/paxshmd/common/fence_segment.h"

struct fence_task {
	const struct tables *tables;
	struct segment arena;
	struct fence_segment *shared;
	int keeper_fd; /* becomes readable when the keeper has ended, or has dropped this agent state */
	pid_t keepers_parent;
};

/* Returns when the keeper is gone, and no program can be inside a lock any more. */
void fence_run(const struct fence_task *task);

#endif
