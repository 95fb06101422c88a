/* SPDX-License-Identifier: Apache-2.0 */
/*
 * signpost: tells a container that colleagues lock files here, with a shared lock file that it cannot see.
 *
 * A container that binds a directory of its own user is normally admitted, because it cannot tell whether anybody else
 * works there. So a holder leaves a signpost if its path leads from the shared lock file through another user's
 * directory. The signpost lies in the highest directory that the holder shares. It is an empty directory, which git
 * ignores.
 *
 * In both calls, `of_file` describes the locked file, and is zeros if that is absent.
 *
 * Used by: range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_SIGNPOST_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_SIGNPOST_H

#include "lib/file_lock/hidden/tree.h"

/* `lock_file` is the lowest directory whose shared lock file the caller has taken. Returns whether the call has created
 * a signpost. The caller must then look for shared lock files again, because a container may have just created one. */
bool signpost_leave(const struct tree *t, const struct stat *of_file, size_t lock_file);

/* Returns the directory with a signpost that may point above the mount, or 0. */
size_t signpost_find(const struct tree *t, const struct stat *of_file);

#endif
