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

/* NAME.CLUSTER.ID: hosts and clusters may share the directory. */
void era_file_name(const struct config *c, const char *name, char ret[NAME_MAX]);

/* An entry of this voter as it would be written now, and the path of its file. 0 or -errno. */
int era_file_begin(const struct config *c, struct era_entry *ret, char ret_path[PATH_MAX]);

/* 1; 0: there is no file; -EBADMSG: it has no valid entry of this cluster and host; -EXDEV: it is of version 1, which
 * does not say who the voters were, and they were not those of the configuration; or -errno. */
int era_file_read(const char *path, const struct era_entry *self, struct era_entry *ret);

/* On disk before it returns: 0. A later era stays, and a later list: a voter may have voted up to there, and a process
 * that was held up may still write an earlier one. -EBUSY: another process writes at this moment. Or -errno, and the
 * last valid entry is as it was. */
int era_file_write(const char *path, const struct era_entry *r);
/* For a file system without flock(2), where era_file_write() returns -ENOLCK. The caller excludes other writers. */
int era_file_write_unlocked(const char *path, const struct era_entry *r);

#endif
