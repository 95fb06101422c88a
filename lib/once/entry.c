/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/entry.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/file/file_system.h"
#include "lib/file/path.h"

#define FORCED_TRIES 8u

int entry_stat(const char *path, struct stat *ret)
{
	if (stat(path, ret) == 0)
		return 1;
	return errno == ENOENT ? 0 : -errno;
}

bool entry_exists(const char *path)
{
	struct stat attributes;

	return path_still_exists(path, AT_SYMLINK_NOFOLLOW, &attributes) != 0;
}

bool time_is_before(struct timespec a, struct timespec b)
{
	if (a.tv_sec != b.tv_sec)
		return a.tv_sec < b.tv_sec;
	return a.tv_nsec < b.tv_nsec;
}

const char *entry_parent(const char *path, char ret[ENTRY_PATH_BYTES])
{
	snprintf(ret, ENTRY_PATH_BYTES, "%.*s", (int)(basename(path) - path), path);
	return ret;
}

static bool counts(const char *name, const char *ignored)
{
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return false;
	return !ignored || fnmatch(ignored, name, 0) != 0;
}

/* It reads few entries, whereas readdir(3) would ask an NFS server for up to 1 MiB of them. */
bool entry_is_empty(const char *path, const char *ignored)
{
	alignas(struct dirent64) char entries[512];
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool found = false;
	long len;

	if (fd < 0)
		return errno == ENOENT;
	do {
		len = syscall(SYS_getdents64, fd, entries, sizeof(entries));
		for (long at = 0; !found && at < len; at += ((struct dirent64 *)(entries + at))->d_reclen)
			found = counts(entries + at + offsetof(struct dirent64, d_name), ignored);
	} while (len > 0 && !found);
	close(fd);
	return len == 0;
}

/* A file that lacks a part of its text would mean something else, so it is removed. */
static int create(const char *path, const char *text, bool is_for_all)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
	ssize_t len = (ssize_t)strlen(text);
	int rc = 0;

	if (fd < 0)
		return errno == EEXIST ? 0 : -errno;
	if (is_for_all)
		(void)fchmod(fd, 0644);
	errno = ENOSPC; /* A short write sets none. */
	if (len && write(fd, text, (size_t)len) != len)
		rc = -errno;
	if (close(fd) < 0 && len && rc == 0)
		rc = -errno;
	if (rc < 0)
		(void)unlink(path);
	return rc;
}

int entry_create(const char *path, const char *text)
{
	return create(path, text, *text != '\0');
}

int entry_create_for_all(const char *path, const char *text)
{
	return create(path, text, true);
}

int entry_remove(const char *path, const char *)
{
	return unlink(path) < 0 ? -errno : 0;
}

/* A directory that gets another parent must be writable, because its entry ".." changes. */
int entry_move_here(const char *path, const char *from)
{
	struct stat moved;

	if (rename(from, path) == 0)
		return 0;
	if (errno != EACCES)
		return -errno;
	bool is_read_only = lstat(from, &moved) == 0 && S_ISDIR(moved.st_mode) && !(moved.st_mode & S_IWUSR);

	if (!is_read_only || chmod(from, moved.st_mode | S_IWUSR) < 0)
		return -EACCES;
	int rc = rename(from, path) < 0 ? -errno : 0;

	(void)chmod(rc < 0 ? from : path, moved.st_mode);
	return rc;
}

/* The directory is made writable for a moment. The holder of another file may do the same to it meanwhile. So this
 * function tries several times, and changes the mode only if it finds the directory read-only. */
int entry_force(entry_change *change, const char *path, const char *argument)
{
	char directory[ENTRY_PATH_BYTES];
	struct stat attributes;
	int rc = change(path, argument);

	entry_parent(path, directory);
	for (unsigned i = 0; i < FORCED_TRIES && rc == -EACCES; i++) {
		if (stat(directory, &attributes) < 0)
			break;
		bool is_read_only = !(attributes.st_mode & S_IWUSR);

		if (is_read_only && chmod(directory, attributes.st_mode | S_IWUSR) < 0)
			break;
		rc = change(path, argument);
		if (is_read_only)
			(void)chmod(directory, attributes.st_mode);
	}
	return rc;
}

int entry_create_parents(const char *path)
{
	char directory[PATH_MAX];

	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		snprintf(directory, sizeof(directory), "%.*s", (int)(slash - path), path);
		if (access(directory, F_OK) < 0 && mkdir(directory, 0777) < 0 && errno != EEXIST)
			return -errno;
	}
	return 0;
}

/* The directory is touched one clock tick later. NFS 3 detects changes by time stamps, so a waiter that looked during
 * the tick of the last change would otherwise still believe that the file is absent, and would repeat the work. */
void entry_announce(const char *path)
{
	char directory[ENTRY_PATH_BYTES];

	if (!(file_system_properties(path) & FS_COMPARES_TIMES))
		return;
	file_system_await_tick();
	(void)utimensat(AT_FDCWD, entry_parent(path, directory), NULL, 0);
}
