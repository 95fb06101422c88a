/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxshmd/keeper/capabilities.h"

#include <errno.h>
#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "shm/sys.h"

#define FOR_THE_FENCE CAP_TO_MASK(CAP_KILL)
#define FOR_THE_START (CAP_TO_MASK(CAP_NET_ADMIN) | CAP_TO_MASK(CAP_CHOWN) | CAP_TO_MASK(CAP_SYS_PTRACE))

int capabilities_drop(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = { 0 };
	uint32_t kept = ~(uint32_t)FOR_THE_START;
	uint64_t start;

	if (geteuid() == 0 || syscall(SYS_capget, &header, sets) ||
	    !(sets[0].permitted & (FOR_THE_START | FOR_THE_FENCE)))
		return 0;
	sets[0].effective &= kept;
	if (syscall(SYS_capset, &header, sets))
		return -errno;
	/* If /proc hides process 1, it hides the processes of all other users, and CAP_SYS_PTRACE must stay. */
	if (sys_start_time(1, &start))
		kept |= CAP_TO_MASK(CAP_SYS_PTRACE);
	/* The kernel removes them from the ambient set too, so the agent does not inherit them. */
	sets[0].inheritable &= kept;
	sets[0].permitted &= kept;
	sets[0].effective = sets[0].permitted & ~(uint32_t)FOR_THE_FENCE;
	capabilities_pass_kill(false);
	return syscall(SYS_capset, &header, sets) ? -errno : 0;
}

void capabilities_pass_kill(bool passes)
{
	prctl(PR_CAP_AMBIENT, passes ? PR_CAP_AMBIENT_RAISE : PR_CAP_AMBIENT_LOWER, CAP_KILL, 0, 0);
}

void capabilities_use_kill(void)
{
	struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = { 0 };

	if (syscall(SYS_capget, &header, sets))
		return;
	sets[0].effective |= sets[0].permitted & FOR_THE_FENCE;
	syscall(SYS_capset, &header, sets);
}
