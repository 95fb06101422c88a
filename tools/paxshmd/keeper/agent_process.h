/* SPDX-License-Identifier: Apache-2.0 */
/* agent_process: a keeper's child, from fork(2) to waitid(2): its agent, for example. It ends with its parent. */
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

/* Runs the keeper's program with one option and perhaps its value. The process waits for this keeper's messages. 0; or
 * -errno: none was started. `stops_with_job`: see struct keeper_options. */
int agent_process_start(struct agent_process *ret, const char *option, const char *value, bool stops_with_job);
/* The same for an agent that is only forked, and calls `run`. It need not load the libraries and set OpenSSL up again,
 * which is most of an agent's start. */
int agent_process_fork(struct agent_process *ret, int (*run)(void), bool is_voter, bool stops_with_job);
/* Calls `function` in a child process that has no socket pair, and none of the keeper's descriptors but the standard
 * ones. The child's exit status is 0 if the function returns 0. */
int agent_process_call(struct agent_process *ret, int (*function)(void *context), void *context);
void agent_process_kill(const struct agent_process *p);
/* Waits until the process has exited, closes its descriptors, and returns how it ended. */
siginfo_t agent_process_reap(struct agent_process *p);

/* Whether this kernel and /proc can run an agent. 0; or -errno, explained in why[CONFIG_WHY]. */
int agent_process_check_kernel(char *why);

#endif
