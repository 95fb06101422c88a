/* SPDX-License-Identifier: Apache-2.0 */
/* default_paths: where socket and state lie if neither command line nor configuration says so. */
#ifndef PAXSHM_TOOLS_PAXSHMD_CONFIG_DEFAULT_PATHS_H
#define PAXSHM_TOOLS_PAXSHMD_CONFIG_DEFAULT_PATHS_H

#include "tools/paxshmd/config/config.h"

/* Fills in the paths that are empty. 0; or -errno, explained in why[CONFIG_WHY]. */
int default_paths_fill(struct config *c, char *why);

/* Whether this is the socket's path below /tmp, for a user who has no runtime directory. */
bool default_paths_temporary(const char *socket_path);

#endif
