/* SPDX-License-Identifier: Apache-2.0 */
/* process_identity: which process is at the other end of a socket or behind a pidfd, as the kernel says. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_IDENTITY_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_IDENTITY_H

#include "tools/paxshmd/agent.h"

struct client_process {
	struct session_identity identity;
	int pidfd; /* -1: none; the caller's */
};

/* The process that connected: SO_PEERCRED, its pidfd, and what is read while that shows that it lives. 0; -ESRCH: it
 * has ended, or is in a pid namespace that this process cannot see; or -errno. */
int process_identity_of_peer(int socket, struct client_process *ret);

/* The pid, as this process sees it. 0: the other one is in another pid namespace; below 0: it has ended, or this is no
 * pidfd. */
long process_identity_pid(int pidfd);

/* Pid, start time and program, but not the user. 0; -ESRCH: it has ended, or cannot be seen. */
int process_identity_of_pidfd(int pidfd, struct session_identity *ret);

/* Reads the program of a known process again. That does not use /proc/PID/stat, whose reader waits while the process is
 * in execve(2), perhaps for a file server. 0; -ESRCH: it has ended, and the program is void. */
int process_identity_refresh(int pidfd, struct session_identity *is);

/* Whether `fd` is the pidfd of a living process that runs under `uid`; 0 stands for any. 0; -EBADF: it is no pidfd;
 * -ESRCH: the process has ended, or cannot be seen; -EPERM: another user's. */
int process_identity_check(int fd, uint32_t uid);

/* Whether a process is in a PID namespace inside that of this process. Needs no right to its /proc/PID/ns. */
bool process_identity_is_nested(pid_t pid);

/* Whether the time namespace of a process has the same offsets as that of this process. */
bool process_identity_has_our_clocks(pid_t pid);

#endif
