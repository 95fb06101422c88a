/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_agents: finds the agents of a running job on this node, for a process that has inherited no PAXSHM_SOCKET.
 *
 * The kernel lists the sockets that listen, so --tmpdir does not matter and a dead agent is never found. Beside its
 * socket, each agent keeps a label: a symbolic link, which appears whole or not at all, to the text "ID LOCKS". ID is
 * the job's. LOCKS is the name of the job's cluster, or the directory of the pool that it joins.
 *
 * Used by: paxshm_open(), paxctl --job, and an agent that looks for others of its job.
 */
#ifndef PAXSHM_LIB_JOB_JOB_AGENTS_H
#define PAXSHM_LIB_JOB_JOB_AGENTS_H

#include "lib/job/job_names.h"

#define JOB_LABEL "job"
/* These prefixes precede ID in a label. A shared agent is one that programs started for a pool. It ends with them, so
 * only paxctl --job looks for it. */
#define JOB_LABEL_OWN ""
#define JOB_LABEL_SHARED "shared:"

struct job_agents {
	/* The number of groups of agents that share no locks: 0, 1, or 2 for two or more. Agents that joined one pool
	 * count as one group. */
	unsigned sets;
	char sockets[2][JOB_SOCKET_BYTES];
};

/* Makes the ID for a label. If all tasks of this process's array have the same id, it appends a dot and the task's
 * index. */
void job_id_in_label(const char *id, char ret[JOB_ID_MAX + 1]);

/* Finds this user's agents of the job `id`. `prefix` is JOB_LABEL_OWN or JOB_LABEL_SHARED. The id "12" also matches
 * PBS's job "12.server". */
struct job_agents job_agents_find(const char *prefix, const char *id);

#endif
