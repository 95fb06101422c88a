/* SPDX-License-Identifier: Apache-2.0 */
/*
 * other_lock_files: finds keepers and programs that use another lock file than this keeper's: one that was removed from
 * its path, or one at another usual path of this user (config/default_paths.h).
 *
 * Only a host that bootstraps its cluster or is its only voter needs this. For any other host, the cluster knows the
 * earlier incarnation, and waits for its lease to expire.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_OTHER_LOCK_FILES_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_SOCKET_OTHER_LOCK_FILES_H

#include "tools/paxshmd/config/config.h"

/* Zeroed: nothing was found. Each function adds to it. */
struct other_lock_files {
	bool has_keeper;
	char refusal[CONFIG_WHY]; /* names that keeper */
	unsigned processes;       /* that may hold locks */
	char pids[128];           /* of some of them */
};

/* Looks at the lock file of this socket. */
void other_lock_files_at(struct other_lock_files *o, const char *socket_path);

/* Looks for removed lock files that had the path of `lock_fd` or, with `or_usual`, any usual path. It searches /proc,
 * so it sees only the processes of this mount namespace that this process may inspect. */
void other_lock_files_removed(struct other_lock_files *o, int lock_fd, bool or_usual);

#endif
