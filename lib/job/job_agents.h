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
/* What stands before ID. An agent that programs have started for a pool ends with them, so only paxctl --job uses it. */
#define JOB_LABEL_OWN ""
#define JOB_LABEL_SHARED "shared:"

struct job_agents {
	/* 0; 1; or 2: at least two that share no locks. Agents that have joined one pool count as one. */
	unsigned sets;
	char sockets[2][JOB_SOCKET_BYTES];
};

/* The ID of a label. If the tasks of this process's array have one id, it ends with a dot and the task's index. */
void job_id_in_label(const char *id, char ret[JOB_ID_MAX + 1]);

/* `prefix` is one of the two above. Only agents of this user are found. "12" also finds those of PBS's job "12.server". */
struct job_agents job_agents_find(const char *prefix, const char *id);

#endif
