/* SPDX-License-Identifier: Apache-2.0 */
/* default_paths: the paths of the socket and the state directory if neither command line nor configuration gives
 * them. */
#ifndef PAXSHM_TOOLS_PAXSHMD_CONFIG_DEFAULT_PATHS_H
#define PAXSHM_TOOLS_PAXSHMD_CONFIG_DEFAULT_PATHS_H

#include "tools/paxshmd/config/config.h"

/* Fills in the paths that are empty. 0; or -errno, explained in why[CONFIG_WHY]. */
int default_paths_fill(struct config *c, char *why);

/* The "usual paths": the default socket paths of a user other than root, in the order in which paxshmd and libpaxshm
 * try them. */
enum usual_path { USUAL_RUNTIME, USUAL_RUN_USER, USUAL_TEMPORARY };

/* Returns ret; "": this environment has no such path. */
const char *default_paths_usual(enum usual_path which, char ret[CONFIG_SOCKET]);

/* Whether `socket_path` could be a usual path under any value of XDG_RUNTIME_DIR. */
bool default_paths_looks_usual(const char *socket_path);

/* Whether this is the socket's path below /tmp, for a user who has no runtime directory. */
bool default_paths_temporary(const char *socket_path);

#endif
