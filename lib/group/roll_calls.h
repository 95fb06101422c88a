/* SPDX-License-Identifier: Apache-2.0 */
/* roll_calls: the first ranks of all nodes start their agents, and carry the roll calls of job_channel.h. */
#ifndef PAXSHM_LIB_GROUP_ROLL_CALLS_H
#define PAXSHM_LIB_GROUP_ROLL_CALLS_H

#include "lib/group/nodes.h"
#include "lib/open/agent_child.h"
#include "lib/open/settings.h"

/* Returns when all agents are ready, or when any has failed. Only the node that failed returns the error, so a
 * collective_agree() must follow. The caller stops *ret_child in either case. */
int roll_calls_run(const struct paxshm_group *g, struct nodes nodes, const struct settings *settings,
		   struct agent_child *ret_child);

#endif
