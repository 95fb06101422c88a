/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inherited: the process attributes that a program on another host inherits from its caller, besides the working
 * directory. paxctl-starter(1) has the full comparison.
 *
 * All other limits remain the starter's, because those of a login node would harm a program on a compute node.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_INHERITED_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_INHERITED_H

#include <stdint.h>

struct inherited {
	uint64_t has_umask, umask;
	uint64_t nice;                    /* 0 if it is negative */
	uint64_t stack_bytes, open_files; /* soft limits; UINT64_MAX: none */
};

/* Returns this process's attributes. No other thread may create a file meanwhile, because the umask is changed
 * briefly. */
struct inherited inherited_read(void);

/* Applies the attributes to this process. The nice value and the soft limits are only raised, the latter at most to the
 * hard limits. */
void inherited_apply(const struct inherited *from);

#endif
