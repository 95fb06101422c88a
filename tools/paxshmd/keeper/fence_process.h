/* SPDX-License-Identifier: Apache-2.0 */
/* fence_process: the keeper's handle of its fence (fence.h). */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_FENCE_PROCESS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_FENCE_PROCESS_H

#include <stdint.h>
#include <sys/types.h>

struct fence_process { /* all zero: none runs */
	pid_t pid;
	int fd; /* becomes readable when the fence has ended */
	uint64_t started_ns;
};

/* Starts the fence of an agent state that has served, unless it runs. After a failure, call it again later. */
void fence_process_start(struct fence_process *f, const int *segments);

/* Tells the fence that nobody renews its lease any more, and reaps it unless a program still needs it. */
void fence_process_leave(struct fence_process *f);

#endif
