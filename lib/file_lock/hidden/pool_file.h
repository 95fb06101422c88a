/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_file: spares a lone user the byte-range locks. A holder needs them only where it may meet another lock service:
 * if another user can write the file or a directory from the top down (tree.h), or if a shared lock file exists.
 *
 * Otherwise its service only names itself, in POOL_FILE at the top. While that file exists, the service may have
 * holders without byte-range locks. So another service of the user first creates a shared lock file beside it, which
 * all later holders find. It then removes the pool file if it can see that the named pool is idle or gone, and is
 * refused otherwise. A service names itself before it looks for shared lock files, so one of the two always sees the
 * other.
 *
 * Used by: file_range.c and range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_POOL_FILE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_POOL_FILE_H

#include "lib/file/lock_service.h"
#include "lib/file_lock/hidden/tree.h"

enum range_need {
	RANGE_NEEDLESS,
	RANGE_UNMARKED, /* the same, but no hidden file protects the file */
	RANGE_NEEDED,
};

/* Returns the enum range_need of a resolved path. Otherwise it returns an error as range_lock_acquire() does, with the
 * text of -EHOSTDOWN in `why`. The answer holds for the file's directory and for some seconds, but only while the
 * caller stays a member of the service. The call may wait for the file server, and watches another pool for some
 * seconds. It begins with path_refresh(), which the caller need not repeat after RANGE_NEEDLESS. */
int pool_file_decide(const char *path, const struct lock_service *service, char why[HIDDEN_WHY_BYTES]);

/* Returns whether the file itself needs byte-range locks although its directory does not, or true after an error. For
 * most files, it makes one system call. */
bool pool_file_misses(const char *path, uid_t user);

/* Returns the directory with a pool file of the user who owns the tree's last directory, or 0 if there is none or that
 * is this user. */
size_t pool_file_find_owners(const struct tree *t);

#endif
