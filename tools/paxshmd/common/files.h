/* SPDX-License-Identifier: Apache-2.0 */
/* files: directories and descriptors. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_FILES_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_FILES_H

#include <errno.h>
#include <stdint.h>
#include <sys/types.h>
#include <unistd.h>

/* Creates a directory and its parents, on disk before it returns. 0; or -errno, explained in why[CONFIG_WHY]. */
int files_make_directory(const char *path, mode_t mode, char *why);

/* Removes a directory with its files, as far as it can. */
void files_remove_directory(const char *path);

/* Writes a directory's entries to disk. 0 or -errno. */
int files_sync_directory(const char *path);
/* The same for the directory that contains `path`. */
int files_sync_parent(const char *path);

/* Writes all the bytes, on disk before it returns. 0 or -errno. */
int files_write(int fd, const void *bytes, size_t len);

/* Replaces a file's contents atomically, and syncs it. Returns 0 or -errno. After an error the file has either the old
 * bytes or the new ones. */
int files_replace(const char *path, const void *bytes, size_t len);

/* Works like link(2), also on a file system that makes a symbolic link instead. The caller then removes `from`. Returns
 * 0 or -errno. */
int files_link(const char *from, const char *to);
/* Removes the permissions of the group and of others, which an inherited ACL may have granted. Returns 0, -EPERM if the
 * file system keeps them, or another -errno. */
int files_make_private(const char *path);
/* Whether a file is missing or was made by paxshmd: it has `mark` near its start, or is empty and private. */
bool files_is_ours(const char *path, const char *mark);

struct file_times {
	uint64_t modified_ns, changed_ns; /* mtime and ctime */
};

/* Returns a directory's times as the file server has them now, or zeros if it cannot be opened. */
struct file_times files_times(const char *directory);

/* The f_type of statfs(2) for a directory that may not be there yet; 0: not known. */
uint32_t files_system_type(const char *path);
/* Returns whether this directory, which need not exist yet, is on tmpfs or ramfs, so that a reboot empties it. */
bool files_are_in_memory(const char *path);

#define FILES_BOOT_ID "/proc/sys/kernel/random/boot_id"

/* A hash of the first 64 bytes of a file; 0: it cannot be read. */
uint64_t files_hash(const char *path);

/* The file system or the quota has no room for another block, or for another file. */
static inline bool files_lack_space(int error)
{
	return error == -ENOSPC || error == -EDQUOT;
}

static inline void fd_close(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

#endif
