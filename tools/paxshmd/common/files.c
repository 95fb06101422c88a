/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/base/base.h"
#include "lib/file/file_system.h"
#include "lib/job/advice.h"
#include "tools/paxshmd/common/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "lib/base/small_file.h"
#include "tools/paxshmd/config/config.h"

int files_sync_directory(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	/* Some file systems do not support fsync(2) on a directory, which is no error. */
	int rc = fd < 0 || (fsync(fd) && errno != EINVAL && errno != ENOTSUP) ? -errno : 0;

	fd_close(&fd);
	return rc;
}

int files_sync_parent(const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", path);
	return files_sync_directory(dirname(copy));
}

int files_make_directory(const char *path, mode_t mode, char *why)
{
	char part[PATH_MAX];

	if (snprintf(part, sizeof(part), "%s", path) >= (int)sizeof(part))
		return because(why, -ENAMETOOLONG, "%s: this path is too long", path);
	for (char *at = part + 1;; at++) {
		if (*at && *at != '/')
			continue;
		char end = *at;

		*at = 0;
		int rc = mkdir(part, mode) ? -errno : 0;

		if (!rc)
			files_sync_parent(part);
		else if (rc != -EEXIST && access(part, F_OK)) /* an existing parent may be read-only: that is fine */
			return because(why, rc, "%s: cannot create this directory: %s", part, advice_strerror(-rc));
		*at = end;
		if (!end)
			return 0;
	}
}

void files_remove_directory(const char *path)
{
	DIR *dir = opendir(path);

	if (!dir)
		return;
	for (const struct dirent *entry; (entry = readdir(dir));)
		unlinkat(dirfd(dir), entry->d_name, 0);
	closedir(dir);
	rmdir(path);
}

int files_write(int fd, const void *bytes, size_t len)
{
	const char *at = bytes;

	for (ssize_t n; len; at += n, len -= (size_t)n)
		if ((n = write(fd, at, len)) < 0)
			return -errno;
	return fsync(fd) ? -errno : 0;
}

int files_replace(const char *path, const void *bytes, size_t len)
{
	char unfinished[PATH_MAX];
	int fd, rc;

	if (snprintf(unfinished, sizeof(unfinished), "%s.new", path) >= PATH_MAX)
		return -ENAMETOOLONG;
	fd = open(unfinished, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
	if (fd < 0)
		return -errno;
	rc = files_write(fd, bytes, len);
	close(fd);
	if (!rc && rename(unfinished, path))
		rc = -errno;
	return rc ? rc : files_sync_parent(path);
}

/* NFS may report a failure for a link that it has made, if it had to repeat the request: see O_EXCL in open(2). Some
 * file systems create a symbolic link instead. That claims the name just as exclusively, but would dangle once `from`
 * is removed, so `from` is renamed over it. */
int files_link(const char *from, const char *to)
{
	int rc = link(from, to) || (readlink(to, &(char){ 0 }, 1) > 0 && rename(from, to)) ? -errno : 0;
	struct stat st;

	return rc && !stat(from, &st) && st.st_nlink == 2 ? 0 : rc;
}

int files_make_private(const char *path)
{
	struct stat st;

	if (stat(path, &st) || (st.st_mode & 077 && (chmod(path, st.st_mode & 07700) || stat(path, &st))))
		return -errno;
	return st.st_mode & 077 ? -EPERM : 0;
}

bool files_is_ours(const char *path, const char *mark)
{
	char start[512] = "";
	struct stat st;

	if (lstat(path, &st))
		return errno == ENOENT;
	return S_ISREG(st.st_mode) && small_file_read(path, start, sizeof(start)) >= 0 &&
	       (st.st_size ? strstr(start, mark) != NULL : !(st.st_mode & 077));
}

/* The directory is opened, because NFS would answer stat(2) from its cache. */
struct file_times files_times(const char *directory)
{
	int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct stat st;
	bool is_known = fd >= 0 && !fstat(fd, &st);

	fd_close(&fd);
	if (!is_known)
		return (struct file_times){ 0 };
	return (struct file_times){ (uint64_t)st.st_mtim.tv_sec * NS_PER_S + (uint64_t)st.st_mtim.tv_nsec,
				    (uint64_t)st.st_ctim.tv_sec * NS_PER_S + (uint64_t)st.st_ctim.tv_nsec };
}

uint32_t files_system_type(const char *path)
{
	char part[PATH_MAX];
	struct statfs fs;
	char *slash;

	snprintf(part, sizeof(part), "%s", path);
	while (file_system_statfs(part, &fs)) {
		slash = strrchr(part, '/');
		if (!slash || slash == part)
			return 0;
		*slash = '\0';
	}
	return (uint32_t)fs.f_type;
}

bool files_are_in_memory(const char *path)
{
	uint32_t type = files_system_type(path);

	return type == TMPFS_MAGIC || type == RAMFS_MAGIC;
}

uint64_t files_hash(const char *path)
{
	char text[64 + 1] = "";
	ssize_t n = small_file_read(path, text, sizeof(text));

	return n > 0 ? hash_bytes(1, text, (size_t)n) : 0;
}
