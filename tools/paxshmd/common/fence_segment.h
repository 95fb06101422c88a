/* SPDX-License-Identifier: Apache-2.0 */
/* fence_segment: the memory that the fence (keeper/fence.h) shares with the agent and with its own successors. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_FENCE_SEGMENT_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_FENCE_SEGMENT_H

#include "shm/session/session_role.h"
#include "tools/common/process_pause.h"

/* The segment of roles. No session maps it, and it lasts as long as the agent state, so each fence can continue the
 * processes that its predecessor has paused. */
struct fence_segment {
	struct session_roles roles;
	pid_t pid; /* of the newest fence */
	unsigned long long start;
	struct paused_list paused;
};

#endif
