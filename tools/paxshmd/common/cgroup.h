/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cgroup: how much memory the control groups of this process leave it. The kernel kills a process that takes more,
 * without a message, so it is checked beforehand. Both the unified hierarchy (v2) and the older ones of batch systems
 * (v1) are read. The module also tells whether real-time priority would block the cpu controller.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_CGROUP_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_CGROUP_H

#include <limits.h>
#include <stdint.h>

struct cgroup_memory {
	uint64_t left;       /* bytes that can be allocated; UINT64_MAX: unlimited or unknown */
	uint64_t limit;      /* the tightest limit, */
	char file[PATH_MAX]; /* and the file that sets it */
	uint64_t killed;     /* processes of this group that the kernel has killed for lack of memory */
};

/* Finds the tightest memory limit of this process. `proc` is "/proc/self", or a test's copy. */
void cgroup_memory(const char *proc, struct cgroup_memory *ret);

/* With RT_GROUP_SCHED the kernel refuses to enable the cpu controller of cgroup v2 while a real-time process is in any
 * group but the root (the kernel's cgroup-v2.rst, "CPU"). Returns whether this process would block it in that way if it
 * were real-time; false if the kernel's configuration is not installed. `root` is "", or a test's copy of /. */
bool cgroup_realtime_blocks_cpu(const char *root);

#endif
