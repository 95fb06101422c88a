/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_read_only: read-only programs in a space that does not run on this host. They do not create it.
 *
 * The site's agent holds the connection while it asks the voters. If the space exists, it starts here, the agent hangs
 * up, and the program connects again. If not, the program gets empty tables (empty_space.h), which say "no quorum"
 * unless the voters have answered. The agent keeps asking, and hangs up as soon as the space runs.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_READ_ONLY_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_IO_SPACE_READ_ONLY_H

#include "shm/layout.h"

struct reactor;

#define SPACE_READ_ONLY_MAX 512u
#define SPACE_READ_ONLY_OF_USER 128u

/* Adds a read-only program, and keeps a copy of `socket`. Returns 0, or -errno, explained in why[CONFIG_WHY]. -EAGAIN
 * means that there is no room now. */
int space_read_only_add(struct reactor *r, uint64_t space, int socket, const struct greeting *greeting, char *why);

uint64_t space_read_only_tick(struct reactor *r); /* once a turn; returns when to be called next */

#endif
