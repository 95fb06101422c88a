/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file_lock/hidden/hidden_file.h"

#include <inttypes.h>

#include "lib/base/clock.h"
#include "lib/base/print.h"
#include "lib/base/small_file.h"

#define RENEWAL_S (24L * 60 * 60)
#define RETRIES 25u
#define RETRY_US 200000u
#define NO_LUSTRE_OBJECT (O_NOCTTY | O_ASYNC) /* Lustre gives the file no object on a data server */
#define PLAIN_IN_SHELL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+@"

/* Returns 0 if the descriptor is of a regular file, -ENXIO if it is of another kind, or an error of fstat(2). */
static int check_regular(int fd, struct stat *ret)
{
	if (fstat(fd, ret) < 0)
		return -errno;
	return S_ISREG(ret->st_mode) ? 0 : -ENXIO;
}

int hidden_file_open(const char *path, int flags, struct stat *ret)
{
	int fd = open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | NO_LUSTRE_OBJECT);

	if (fd < 0 && errno == EWOULDBLOCK) /* A file server on this host is recalling a delegation. */
		return -EIO;
	if (fd < 0 && (errno == ELOOP || errno == EISDIR))
		return -ENXIO;
	if (fd < 0)
		return -errno;
	int rc = check_regular(fd, ret);

	if (rc) {
		close(fd);
		return rc;
	}
	if (ret->st_nlink == 1 && time(NULL) - ret->st_mtime > RENEWAL_S)
		(void)futimens(fd, NULL);
	return fd;
}

ssize_t hidden_file_read(const char *path, char *ret_text, size_t cap, struct stat *ret)
{
	int fd = hidden_file_open(path, O_RDONLY, ret);

	if (fd < 0)
		return fd;
	return small_file_consume(fd, ret_text, cap);
}

bool hidden_file_exists(const char *path)
{
	return lstat(path, &(struct stat){ 0 }) == 0;
}

bool hidden_file_can_open(const char *path, int flags)
{
	int fd = hidden_file_open(path, flags, &(struct stat){ 0 });

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

static int create(const char *path, const char *text, struct writers writers)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | (*text ? 0 : NO_LUSTRE_OBJECT), 0600);
	struct stat st;
	int rc = 0;

	if (fd < 0)
		return -errno;
	if (fstat(fd, &st) == 0)
		(void)writers_admit(writers, fd, &st);
	if (*text && write(fd, text, strlen(text)) < 0)
		rc = -errno;
	if (close(fd) < 0 && rc == 0)
		rc = -errno;
	if (rc)
		unlink(path);
	return rc;
}

static int create_draft(const char *path, const char *text, struct writers writers, char ret[HIDDEN_PATH_BYTES])
{
	uint64_t unique = hash_mix(clock_ns(CLOCK_REALTIME)) ^ (uint64_t)getpid();

	snprintf(ret, HIDDEN_PATH_BYTES, "%s.%016" PRIx64, path, unique);
	int rc = create(ret, text, writers);

	return rc == -EEXIST ? -EIO : rc;
}

int hidden_file_publish(const char *path, const char *text, struct writers writers)
{
	char draft[HIDDEN_PATH_BYTES];
	int rc = create_draft(path, text, writers, draft);

	if (rc)
		return rc;
	if (link(draft, path) < 0)
		rc = -errno;
	unlink(draft);
	if (rc == -EPERM || rc == -ENOSYS || rc == -EOPNOTSUPP) /* The file system has no hard links. */
		rc = create(path, text, writers);
	return rc;
}

int hidden_file_replace(const char *path, const char *text, struct writers writers)
{
	char draft[HIDDEN_PATH_BYTES];
	int rc = create_draft(path, text, writers, draft);

	if (rc == 0 && rename(draft, path) < 0) {
		rc = -errno;
		unlink(draft);
	}
	return rc;
}

bool hidden_file_has_no_room(int rc)
{
	return rc == -ENOSPC || rc == -EDQUOT;
}

bool hidden_file_is_out_of_reach(int rc)
{
	return rc == -ENOENT || rc == -ENOTDIR || rc == -EACCES || rc == -EPERM || rc == -EROFS || rc == -ELOOP ||
	       rc == -ENXIO || rc == -ENAMETOOLONG;
}

bool hidden_file_retry(int *rc, unsigned *tries)
{
	bool may_pass = *rc == -EIO || *rc == -ESTALE || *rc == -ESHUTDOWN || *rc == -ENOTCONN || *rc == -EINTR;

	if (!may_pass)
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

/* If the path does not fit, the advice names only the file. A command with a truncated path could change another
 * file. */
int hidden_file_advise(char why[HIDDEN_WHY_BYTES], const char *command, const char *path)
{
	char escaped[4 * HIDDEN_WHY_BYTES + 1];
	size_t len = strlen(why), room = HIDDEN_WHY_BYTES - len;

	escape_bytes(path, strnlen(path, HIDDEN_WHY_BYTES), plain_in_quotes, escaped);
	const char *quote = path[strspn(path, PLAIN_IN_SHELL)] ? "'" : "";
	const char *dollar = strcmp(escaped, path) ? "$" : "";

	if ((size_t)snprintf(why + len, room, ": %s %s%s%s%s", command, dollar, quote, escaped, quote) >= room)
		snprintf(why + len, room, " in a directory above the file: %s %s", command, strrchr(path, '/') + 1);
	return -EHOSTDOWN;
}
