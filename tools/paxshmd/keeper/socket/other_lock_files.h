/* SPDX-License-Identifier: Apache-2.0 */
/*
 * other_lock_files: keepers and programs that the lock file of this keeper cannot tell of, because they have another: one
 * that was removed from its path, or one at another usual path of this user.
 *
 * Only a host that bootstraps its cluster or is its only voter asks. For all others, the cluster knows the earlier
 * incarnation, and waits for its lease.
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

/* Looks for removed files that had the path of `lock_fd`, and with `or_usual` any usual path. It finds them in /proc, so
 * only through the processes of this mount namespace that this one may inspect. */
void other_lock_files_removed(struct other_lock_files *o, int lock_fd, bool or_usual);

#endif
