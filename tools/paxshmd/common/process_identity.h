/* SPDX-License-Identifier: Apache-2.0 */
/* process_identity: which process is at the other end of a socket or behind a pidfd, as the kernel says. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_IDENTITY_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_PROCESS_IDENTITY_H

#include "tools/paxshmd/agent.h"

struct client_process {
	struct session_identity identity;
	int pidfd; /* -1: none; the caller's */
};

/* Identifies the process that connected, by SO_PEERCRED and /proc, and opens a pidfd for it. Returns 0; -ESRCH if it
 * has ended, or is in a pid namespace that this process cannot see; or another -errno. */
int process_identity_of_peer(int socket, struct client_process *ret);

/* Returns the pid of a pidfd, as this process sees it. The result is 0 or negative if the process has ended, if it is
 * in a pid namespace that this one cannot see, or if the descriptor is not a pidfd. */
long process_identity_pid(int pidfd);

/* Reads the pid, start time and program, but not the user. Returns 0, or -ESRCH if the process has ended or cannot be
 * seen. */
int process_identity_of_pidfd(int pidfd, struct session_identity *ret);

/* Reads the program of a known process again. With a real pidfd, that does not use /proc/PID/stat, whose reader waits
 * while the process is in execve(2), perhaps for a file server. Returns 0, or -ESRCH if it has ended; then the
 * program's name is invalid. */
int process_identity_refresh(int pidfd, struct session_identity *is);

/* Checks that `fd` is the pidfd of a living process of the user `uid`; a `uid` of 0 accepts any user. Returns 0, -EBADF
 * if it is no pidfd, -ESRCH if the process has ended or cannot be seen, or -EPERM if it belongs to another user. */
int process_identity_check(int fd, uint32_t uid);

/* Whether the time namespace of a process has the same offsets as that of this process. */
bool process_identity_has_our_clocks(pid_t pid);

#endif
