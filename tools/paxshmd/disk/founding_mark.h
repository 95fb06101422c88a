/* SPDX-License-Identifier: Apache-2.0 */
/*
 * founding_mark: a file in the state directory that says that this voter took part in the bootstrap of its cluster. A
 * voter that lost its state must not bootstrap again: it would vote although it has forgotten what it promised.
 *
 * The first host that marks a directory writes `founded`. If hosts or clusters share the directory, the others write
 * `founded.CLUSTER.ID`. A mark is complete or absent, and is never overwritten. It counts for the cluster and host that
 * it names; an empty or truncated one names none.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_FOUNDING_MARK_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_FOUNDING_MARK_H

#include <limits.h>

#include "tools/paxshmd/config/config.h"

/* Looks for the mark of this host. Returns 1 with its path, 0 if there is none, or -errno, explained in
 * why[CONFIG_WHY]. */
int founding_mark_find(const struct config *c, char ret_path[PATH_MAX], char *why);

/* Writes and syncs the mark. Returns 0 with its path; or -errno, explained in `why`, and then no mark is left. -EEXIST
 * means that another process has just bootstrapped as this host. */
int founding_mark_make(const struct config *c, char ret_path[PATH_MAX], char *why);

/* Revokes a mark that this process has written, if no cluster was bootstrapped after all. */
void founding_mark_revoke(const struct config *c, const char *path);

#endif
