/* SPDX-License-Identifier: Apache-2.0 */
/* agent_process: the keeper's child, from fork(2) to waitid(2). It ends with its keeper. */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_AGENT_PROCESS_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_AGENT_PROCESS_H

#include <signal.h>
#include <sys/types.h>

struct agent_process {
	pid_t pid;   /* stays when it was reaped */
	int pidfd;   /* -1: none runs */
	int control; /* the keeper's end of their socket pair; -1: closed */
};

#define AGENT_PROCESS_NONE ((struct agent_process){ .pidfd = -1, .control = -1 })

/* Runs this program file as an agent, which waits for its keeper's messages. 0; or -errno: none was started. */
int agent_process_start(struct agent_process *ret, const char *file);
void agent_process_kill(const struct agent_process *p);
/* Waits for its end, and closes the descriptors. */
siginfo_t agent_process_reap(struct agent_process *p);

/* Whether this kernel and /proc can run an agent. 0; or -errno, explained in why[CONFIG_WHY]. */
int agent_process_check_kernel(char *why);

#endif
