/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inherited: what a program on another host has of its caller, besides the directory. paxctl-starter(1) compares all
 * that a process inherits.
 *
 * The starter's other limits stay: those of a login node would harm a program on a compute node.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_INHERITED_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_INHERITED_H

#include <stdint.h>

/* All 0, as from a caller of release 0.2.0: everything stays the starter's.
 * Compatibility: stays, for old programs. */
struct inherited {
	uint64_t has_umask, umask;
	uint64_t nice;                    /* 0 if it is negative */
	uint64_t stack_bytes, open_files; /* soft limits; UINT64_MAX: none */
};

/* Of this process, in which no other thread may be creating a file. */
struct inherited inherited_read(void);

/* Sets the umask of this process. Its nice value and its limits only rise, as far as they may. */
void inherited_apply(const struct inherited *from);

#endif
