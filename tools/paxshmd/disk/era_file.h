/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era_file: the era file, in the state directory, says in which era this voter may have voted: `era.CLUSTER.ID`.
 *
 * era_file_write() makes system calls only, so a child of a process with threads may call it.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_ERA_FILE_H

#include <limits.h>

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/disk/era_file_format.h"

#define ERA_FILE_IN_MEMORY \
	"the state directory is in memory, so a reboot empties it. If all voters reboot at once, the cluster is " \
	"lost: a voter with --bootstrap then creates a new cluster, and fencing tokens restart"

/* Builds the file name NAME.CLUSTER.ID, which lets several hosts and clusters share the directory. */
void era_file_name(const struct config *c, const char *name, char ret[NAME_MAX]);

/* Fills in this voter's entry, except for the era and the history, and the path of its file. Returns 0 or -errno. */
int era_file_begin(const struct config *c, struct era_entry *ret, char ret_path[PATH_MAX]);

/* Reads the newest entry. Returns 1, or 0 if there is no file. -EBADMSG means that the file has no valid entry of this
 * cluster and host. -EXDEV means that the entry is of version 1, which has only a hash of the voters, and that hash
 * does not match the configuration. Other errors are -errno. */
int era_file_read(const char *path, const struct era_entry *self, struct era_entry *ret);

/* Writes and syncs the entry, and returns 0. If the file has a later era or a later list of voters, that is kept: the
 * voter may have voted in that era, and a delayed writer must not undo the record. Returns -EBUSY if another process is
 * writing, or another -errno; then the last valid entry is unchanged. */
int era_file_write(const char *path, const struct era_entry *r);
/* For a file system without flock(2), where era_file_write() returns -ENOLCK. The caller excludes other writers. */
int era_file_write_unlocked(const char *path, const struct era_entry *r);

#endif
