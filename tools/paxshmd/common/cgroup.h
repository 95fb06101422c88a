/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cgroup: how much memory the control groups of this process leave it. The kernel kills a process that takes more,
 * without a message, so it is checked beforehand. Both the unified hierarchy (v2) and the older ones of batch systems
 * (v1) are read. Also whether real-time priority would get in the way of other users of control groups.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_CGROUP_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_CGROUP_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

struct cgroup_memory {
	uint64_t left;       /* bytes that can be allocated; UINT64_MAX: unlimited or unknown */
	uint64_t limit;      /* the tightest limit, */
	char file[PATH_MAX]; /* and the file that sets it */
	uint64_t killed;     /* processes of this group that the kernel has killed for lack of memory */
};

/* `proc`: "/proc/self", or a test's copy. */
void cgroup_memory(const char *proc, struct cgroup_memory *ret);

/* With RT_GROUP_SCHED the kernel refuses to enable the cpu controller of cgroup v2 while a real-time process is in any
 * group but the root (the kernel's cgroup-v2.rst, "CPU"). Whether this process would be such a one. False if the
 * kernel's configuration is not installed. `root`: "", or a test's copy of /. */
bool cgroup_realtime_blocks_cpu(const char *root);

#endif
