/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/hidden_file.h"

#include <inttypes.h>
#include <linux/posix_acl_xattr.h>
#include <sys/xattr.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "lib/base/small_file.h"

#define RENEWAL_S (24L * 60 * 60)
#define RETRIES 25u
#define RETRY_US 200000u
#define NO_LUSTRE_OBJECT (O_NOCTTY | O_ASYNC) /* Lustre gives the file no object on a data server */
#define PLAIN_IN_SHELL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+@"

int hidden_file_open(const char *path, int flags, struct stat *ret)
{
	int fd = open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | NO_LUSTRE_OBJECT);

	if (fd < 0 && errno == EWOULDBLOCK) /* A file server on this host is recalling a delegation. */
		return -EIO;
	if (fd < 0)
		return errno == ELOOP || errno == EISDIR ? -ENXIO : -errno;
	int rc = fstat(fd, ret) < 0 ? -errno : S_ISREG(ret->st_mode) ? fd : -ENXIO;

	if (rc < 0)
		close(fd);
	else if (ret->st_nlink == 1 && time(NULL) - ret->st_mtime > RENEWAL_S)
		(void)futimens(fd, NULL);
	return rc;
}

ssize_t hidden_file_read(const char *path, char *ret_text, size_t cap, struct stat *ret)
{
	int fd = hidden_file_open(path, O_RDONLY, ret);

	return fd < 0 ? fd : small_file_consume(fd, ret_text, cap);
}

/* Gives the file the ACL of its directory, without the rights of those who may only read there. */
static void copy_writers_of_acl(int fd, const char *path)
{
	struct {
		struct posix_acl_xattr_header header;
		struct posix_acl_xattr_entry entries[128];
	} acl = { 0 };
	char directory[HIDDEN_PATH_BYTES];

	snprintf(directory, sizeof(directory), "%.*s", (int)(strrchr(path, '/') - path), path);
	ssize_t len = getxattr(directory, "system.posix_acl_access", &acl, sizeof(acl));

	for (size_t i = 0; i < ARRAY_LEN(acl.entries); i++)
		acl.entries[i].e_perm = acl.entries[i].e_perm & W_OK ? R_OK | W_OK : 0;
	if (len > 0)
		(void)fsetxattr(fd, "system.posix_acl_access", &acl, (size_t)len, 0);
}

/* Whoever can read a file can lock it, and so could stall its other users. */
void hidden_file_admit_writers(int fd, const char *path, const struct stat *directory)
{
	bool has_group = !fchown(fd, directory->st_uid, directory->st_gid) || !fchown(fd, (uid_t)-1, directory->st_gid);
	mode_t writers =
		S_IWUSR | (directory->st_mode & (has_group || directory->st_mode & S_IWOTH ? S_IWGRP | S_IWOTH : 0));

	(void)fchmod(fd, writers | writers << 1);
	copy_writers_of_acl(fd, path);
}

static int create(const char *path, const char *text, const struct stat *directory)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | (*text ? 0 : NO_LUSTRE_OBJECT), 0600);

	if (fd < 0)
		return -errno;
	if (directory)
		hidden_file_admit_writers(fd, path, directory);
	else
		(void)fchmod(fd, 0644);
	int rc = *text && write(fd, text, strlen(text)) < 0 ? -errno : 0;

	if (close(fd) < 0 && rc == 0)
		rc = -errno;
	if (rc)
		unlink(path);
	return rc;
}

int hidden_file_publish(const char *path, const char *text, const struct stat *directory)
{
	char draft[HIDDEN_PATH_BYTES];

	snprintf(draft, sizeof(draft), "%s.%016" PRIx64, path, hash_mix(clock_ns(CLOCK_REALTIME)) ^ (uint64_t)getpid());
	int rc = create(draft, text, directory);

	if (rc)
		return rc == -EEXIST ? -EIO : rc;
	rc = link(draft, path) < 0 ? -errno : 0;
	unlink(draft);
	if (rc == -EPERM || rc == -ENOSYS || rc == -EOPNOTSUPP) /* The file system has no hard links. */
		rc = create(path, text, directory);
	return rc;
}

bool hidden_file_is_out_of_reach(int rc)
{
	return rc == -ENOENT || rc == -ENOTDIR || rc == -EACCES || rc == -EPERM || rc == -EROFS || rc == -ELOOP ||
	       rc == -ENXIO || rc == -ENAMETOOLONG;
}

bool hidden_file_retry(int *rc, unsigned *tries)
{
	if (*rc != -EIO && *rc != -ESTALE && *rc != -ESHUTDOWN && *rc != -ENOTCONN && *rc != -EINTR)
		return false;
	*rc = -EIO;
	if (++*tries > RETRIES)
		return false;
	usleep(RETRY_US);
	return true;
}

/* Within $'...', a shell takes \xHH for that byte. */
static size_t plain_in_quotes(const char *at, size_t len)
{
	return *at == '\'' ? 0 : printable_length(at, len);
}

/* A command that was cut could remove another file, so a path that is too long gives way to the file's name. */
void hidden_file_advise_removal(char why[HIDDEN_WHY_BYTES], const char *path)
{
	char escaped[4 * HIDDEN_WHY_BYTES + 1];
	size_t len = strlen(why), room = HIDDEN_WHY_BYTES - len;

	escape_bytes(path, strnlen(path, HIDDEN_WHY_BYTES), plain_in_quotes, escaped);
	const char *quote = path[strspn(path, PLAIN_IN_SHELL)] ? "'" : "", *dollar = strcmp(escaped, path) ? "$" : "";

	if ((size_t)snprintf(why + len, room, ": rm %s%s%s%s", dollar, quote, escaped, quote) >= room)
		snprintf(why + len, room, " in a directory above the file: rm %s", strrchr(path, '/') + 1);
}
