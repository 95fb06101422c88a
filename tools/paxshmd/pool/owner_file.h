/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owner_file: the only file in `DATA/owner`, whose name is a struct owner_name. It changes only by rename(2).
 *
 * Functions return 0 or -errno, as ownership.h expects them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_OWNER_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_OWNER_FILE_H

#include "tools/paxshmd/pool/ownership.h"

/* Creates the file with its directory, and syncs it. */
int owner_file_create(const char *data, const struct owner_name *name);
void owner_file_remove(const char *data);

int owner_file_list(const char *data, struct owner_name *ret);
/* Returns a value that changes with each rename, or 0 if it is unknown. Unlike a listing, this call never waits for an
 * owner that is frozen within rename(2). */
uint64_t owner_file_stamp(const char *data);
/* Whether the mtime of the directory or of `data` was set back after its last change, as cp -a, rsync -a and tar do.
 * chmod(1) looks the same. The next voter ends that. */
bool owner_file_is_copy(const char *data);
/* Removes the directory if it still has a name that the caller knows to be past. No name recurs, so that file is from a
 * backup. False: there is no such file, and a listing that showed it was outdated. */
bool owner_file_remove_copy(const char *data, const struct owner_name *earlier);
int owner_file_rename(const char *data, const struct owner_name *from, const struct owner_name *to);
int owner_file_sync(const char *data);
/* Marks the file as used now, because sites purge old files and a rename does not count. It never creates the file. */
void owner_file_refresh(const char *data, const struct owner_name *name);

#endif
