/* SPDX-License-Identifier: Apache-2.0 */
/* compat_pidfd: opens and signals pidfds, and chooses soft_pidfd.h where the kernel has none. */
#ifndef PAXSHM_LIB_PROCESS_COMPAT_PIDFD_H
#define PAXSHM_LIB_PROCESS_COMPAT_PIDFD_H

#include "lib/base/compat.h"
#include "lib/process/soft_pidfd.h"

static inline bool compat_has_pidfds(void)
{
	return syscall(SYS_pidfd_open, 0, 0) < 0 && errno != ENOSYS;
}

/* Returns a descriptor of a process, close-on-exec, or -1 and errno. Wait for it with soft_pidfd_poll(). */
static inline int compat_pidfd_open(pid_t pid)
{
	int fd = (int)syscall(SYS_pidfd_open, pid, 0);

	return fd < 0 && errno == ENOSYS ? soft_pidfd_open(pid) : fd;
}

/* Signals the process `pid`, which is that of `pidfd`: 0, or -1 and errno. Where it must use kill(), it could hit a
 * later process that has just got the same pid. */
static inline int compat_pidfd_signal(int pidfd, pid_t pid, int sig)
{
	if (soft_pidfd_is(pidfd))
		return soft_pidfd_pid(pidfd) ? kill(pid, sig) : (errno = ESRCH, -1);
	int rc = (int)syscall(SYS_pidfd_send_signal, pidfd, sig, NULL, 0);

	return rc < 0 && errno == ENOSYS ? kill(pid, sig) : rc;
}

#endif
