/* SPDX-License-Identifier: Apache-2.0 */
/*
 * location: makes sure that one name means one pool. Two programs with the same PAXSHM_POOL may see two directories, as
 * in a container or with another HOME. If each of them created a pool, both would hold the same lock.
 *
 * The checks return 0, or -EXDEV or -EINVAL, explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_LOCATION_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_LOCATION_H

#include "tools/paxshmd/pool/roster.h"

/* For a directory without a pool: refuses a name that is probably a misspelling of another. */
int location_check_name(const char *directory, char *why);

/* Before a program creates a pool without being told to. `has_bare_name`: the directory follows from HOME. */
int location_check_new(const char *directory, bool has_bare_name, bool is_in_job, char *why);

/* Whether the directory, which may not exist yet, is on a container's root mount. Other containers do not see it. */
bool location_is_container_root(const char *directory);

/* Before a program joins the pool `r`: refuses the copy that an image has brought along. */
int location_check_existing(const char *directory, const struct roster *r, bool is_in_job, char *why);

#endif
