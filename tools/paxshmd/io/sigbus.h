/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sigbus: keeps SIGBUS from ending the agent. Programs can write to their session's segment and to the arena. The size
 * of both is sealed, but a program can punch holes, and if no memory is free when such a page is touched again, the
 * kernel sends SIGBUS.
 *
 * The page is then replaced by a private one of zeros, the access continues, and sigbus_hit() reports the area. A ring
 * of zeros is invalid, so its session is banned. An arena that is no longer shared cannot be repaired, so the agent
 * ends. Outside of these areas SIGBUS has its usual effect.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SIGBUS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SIGBUS_H

#include <stddef.h>

#define SIGBUS_AREAS 4096u /* one for each session slot, and the arena */
#define SIGBUS_ARENA 0u

/* Installs the handler. 0 or -errno. */
int sigbus_begin(void);

/* Registers a guarded area. `area` is SIGBUS_ARENA or a session's slot. `at` is page-aligned, or NULL if the area is no
 * longer mapped. */
void sigbus_area(unsigned area, void *at, size_t size);

/* Returns true with the next area in which a page was replaced. Each area is reported once. */
bool sigbus_hit(unsigned *ret_area);

#endif
