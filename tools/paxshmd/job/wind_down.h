/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wind_down: when an agent may end although its starter has not said so. After scancel or at the time limit the starter may
 * be dead while ranks still write a checkpoint. They need the voters, which run on other nodes.
 *
 * So each node that still has programs of the job registers a name, "FOLDER/NODE", and all nodes stay until no such name
 * has existed for a moment. A program of the job is a process that has a session, or the job's socket in its environment:
 * a script that handles SIGTERM has no session yet.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_WIND_DOWN_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_WIND_DOWN_H

#include "tools/paxshmd/job/keeper_child.h"

#define WIND_DOWN_TICK_MS 200

struct wind_down {
	struct keeper_child *keeper;
	char name[CONFIG_SOCKET + NAME_BYTES];
	size_t prefix_len;  /* of the name: what all nodes of the job share */
	uint64_t needed_ns; /* when the agent was last known to be needed */
};

/* `folder`: that of the keeper's socket. */
void wind_down_begin(struct wind_down *w, struct keeper_child *keeper, const char *folder, const char *node);

/* Call it every WIND_DOWN_TICK_MS. */
bool wind_down_is_over(struct wind_down *w);

#endif
