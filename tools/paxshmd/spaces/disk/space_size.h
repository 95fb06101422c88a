/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_size: a file in a space's state directory with the `locks` of that space. It counts only for a space
 * without a record in the ledger, as release 0.2.0 stored them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_SIZE_H
#define PAXSHM_TOOLS_PAXSHMD_SPACES_DISK_SPACE_SIZE_H

#include "tools/paxshmd/config/config.h"

/* Returns the stored number of locks of the space that `c` configures, or 0 if there is no valid file. */
uint32_t space_size_read(const struct config *c);

/* Writes c->locks, on disk before it returns. 0; or -errno, explained in why[CONFIG_WHY]. */
int space_size_write(const struct config *c, char *why);

#endif
