/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/file_system.h"
#include "lib/file/path.h"

#define STORE_NAME ".paxshm-once"
#define IGNORE_NAME ".gitignore"
#define STAMP_SUFFIX "stamp"
#define MTIME_HEAD "mtime "
#define COMMON ((uid_t)-1) /* This stands for the store that all users share. */
#define LONG_NAME 200      /* A longer name leaves no room for a suffix, and is replaced with its hash. */
#define PUT_TRIES 8u

/* ---- paths ---- */

static const char *store_path(const char *file, uid_t user, char ret[ENTRY_PATH_BYTES])
{
	size_t len = strlen(entry_parent(file, ret));

	if (user == COMMON)
		snprintf(ret + len, ENTRY_PATH_BYTES - len, STORE_NAME);
	else
		snprintf(ret + len, ENTRY_PATH_BYTES - len, STORE_NAME ".%u", user);
	return ret;
}

static const char *append_entry(char path[ENTRY_PATH_BYTES], char separator, const char *file, const char *suffix)
{
	const char *name = basename(file);
	size_t len = strlen(path);

	if (strlen(name) > LONG_NAME)
		snprintf(path + len, ENTRY_PATH_BYTES - len, "%c%016" PRIx64 ".%s", separator,
			 hash_bytes(0, name, strlen(name)), suffix);
	else
		snprintf(path + len, ENTRY_PATH_BYTES - len, "%c%s.%s", separator, name, suffix);
	return path;
}

static const char *entry_path(const char *file, uid_t user, const char *suffix, char ret[ENTRY_PATH_BYTES])
{
	store_path(file, user, ret);
	return append_entry(ret, '/', file, suffix);
}

const char *store_beside(const char *file, const char *suffix, char ret[ENTRY_PATH_BYTES])
{
	store_path(file, COMMON, ret);
	return append_entry(ret, '-', file, suffix);
}

/* ---- the directory ---- */

/* The first lookup spares the server a request if the store is absent. */
static bool is_there(const char *file, uid_t user)
{
	char store[ENTRY_PATH_BYTES];
	struct stat attributes;

	return lstat(store_path(file, user, store), &attributes) == 0 && S_ISDIR(attributes.st_mode) &&
	       path_still_exists(store, 0, &attributes) > 0;
}

bool store_exists(const char *file)
{
	bool has_common = is_there(file, COMMON), has_own = is_there(file, geteuid());

	return has_common || has_own;
}

/* Returns 0, -ENOENT or -EACCES. With the sticky bit, only the store's owner could replace all its entries. */
static int check_writable(const char *store)
{
	struct stat attributes;

	if (lstat(store, &attributes) < 0)
		return -errno;
	if (!S_ISDIR(attributes.st_mode) || (attributes.st_mode & S_ISVTX && attributes.st_uid != geteuid()))
		return -EACCES;
	return access(store, W_OK | X_OK) < 0 ? -errno : 0;
}

static bool has_acl(const char *path)
{
	return getxattr(path, "system.posix_acl_access", NULL, 0) > 0;
}

static bool lacks_acl_of_parent(const char *store, const char *parent)
{
	return has_acl(parent) && !has_acl(store);
}

/* The group gets no permission to write if it is another one, or if the parent's bits for it are only the mask of an
 * ACL. */
void store_follow_parent(const char *store)
{
	char directory[ENTRY_PATH_BYTES];
	struct stat own, parent;

	if (lstat(store, &own) < 0 || own.st_uid != geteuid() || stat(entry_parent(store, directory), &parent) < 0)
		return;
	mode_t mode = parent.st_mode | S_IRWXU;
	bool has_group = own.st_gid == parent.st_gid;

	if (mode == own.st_mode && has_group)
		return;
	int fd = open(store, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	has_group = has_group || fchown(fd, (uid_t)-1, parent.st_gid) == 0;
	if (!(mode & S_IWOTH) && (!has_group || lacks_acl_of_parent(store, directory)))
		mode &= ~(mode_t)S_IWGRP;
	(void)fchmod(fd, mode & ALLPERMS);
	close(fd);
}

static const char *ignore_path(const char *store, char ret[ENTRY_PATH_BYTES])
{
	snprintf(ret, ENTRY_PATH_BYTES, "%.*s/" IGNORE_NAME, PATH_MAX, store);
	return ret;
}

static void hide_from_git(const char *store)
{
	char path[ENTRY_PATH_BYTES];

	if (access(ignore_path(store, path), F_OK) < 0)
		(void)store_write_text(path, "*\n");
}

static int make_directory(const char *path, const char *)
{
	if (mkdir(path, 0777) < 0 && errno != EEXIST)
		return -errno;
	return 0;
}

static int prepare(const char *store)
{
	int rc = check_writable(store);

	if (rc == -ENOENT) {
		rc = entry_force(make_directory, store, NULL);
		if (rc == 0)
			rc = check_writable(store);
	}
	if (rc == 0) {
		store_follow_parent(store);
		hide_from_git(store);
	}
	return rc;
}

/* The holder of another output may add an entry meanwhile. The store then stays, and must be hidden again. */
static void tidy(const char *file, uid_t user)
{
	char store[ENTRY_PATH_BYTES], ignore[ENTRY_PATH_BYTES];

	if (check_writable(store_path(file, user, store)) < 0 || !entry_is_empty(store, IGNORE_NAME))
		return;
	(void)unlink(ignore_path(store, ignore));
	if (rmdir(store) < 0 && errno != ENOENT)
		hide_from_git(store);
}

void store_tidy(const char *file)
{
	tidy(file, COMMON);
	tidy(file, geteuid());
}

/* ---- entries ---- */

static bool find(const char *file, uid_t user, const char *suffix, char ret[ENTRY_PATH_BYTES])
{
	char store[ENTRY_PATH_BYTES];
	struct stat attributes;

	return lstat(entry_path(file, user, suffix, ret), &attributes) == 0 &&
	       check_writable(store_path(file, user, store)) == 0 && entry_exists(ret);
}

bool store_find(const char *file, const char *suffix, char ret[ENTRY_PATH_BYTES])
{
	return find(file, COMMON, suffix, ret) || find(file, geteuid(), suffix, ret);
}

/* It tries again if the holder of another output has just removed the empty store. */
static int put(const char *path, entry_change *create, const char *argument)
{
	char store[ENTRY_PATH_BYTES];
	int rc = -ENOENT;

	snprintf(store, sizeof(store), "%.*s", (int)(basename(path) - 1 - path), path);
	for (unsigned i = 0; i < PUT_TRIES && (rc == -ENOENT || rc == -ESTALE); i++) {
		if (i > 0)
			path_refresh(store);
		rc = prepare(store);
		if (rc == 0)
			rc = create(path, argument);
	}
	return rc == -ESTALE ? -EIO : rc; /* Callers would take -ESTALE for a lost lock. */
}

int store_put(const char *file, const char *suffix, entry_change *create, const char *argument,
	      char ret[ENTRY_PATH_BYTES])
{
	int rc = put(entry_path(file, COMMON, suffix, ret), create, argument);

	if (rc == -EACCES || rc == -EPERM) {
		file_system_await_tick(); /* A stamp in a user's own store counts by its time. */
		rc = put(entry_path(file, geteuid(), suffix, ret), create, argument);
	}
	return rc;
}

int store_write_text(const char *path, const char *text)
{
	if (unlink(path) < 0 && errno != ENOENT)
		return -errno;
	return entry_create_for_all(path, text);
}

/* ---- the stamps of files ---- */

struct newest_stamp {
	uid_t owner;     /* of the output */
	time_t modified; /* the output's time */
	struct once_stamp stamp;
	struct timespec time;
};

/* In a directory such as /tmp, a stranger can write a stamp, although not replace the output. */
static bool is_of_stranger(const char *file, uid_t owner, uid_t writer)
{
	char directory[ENTRY_PATH_BYTES];
	struct stat parent;

	return writer != owner && writer != geteuid() && stat(entry_parent(file, directory), &parent) == 0 &&
	       parent.st_mode & S_ISVTX;
}

/* An output that is older than the one that got the stamp is another file, such as a restored backup. Only whole
 * seconds count, because archives and some file systems drop the fraction. */
static struct once_stamp read_stamp_for(const char *path, time_t modified)
{
	char rest[STAMP_TEXT_BYTES];
	struct once_stamp stamp = stamp_read(path, rest);
	bool has_time = strncmp(rest, MTIME_HEAD, strlen(MTIME_HEAD)) == 0;

	if (!has_time || modified < strtoll(rest + strlen(MTIME_HEAD), NULL, 10))
		return (struct once_stamp){ 0 };
	return stamp;
}

/* Takes the stamp in one store, if that was written after `since` and is not older than the best one so far. */
static void consider(struct newest_stamp *best, const char *file, uid_t user, struct timespec since)
{
	char path[ENTRY_PATH_BYTES];
	struct stat attributes;

	if (!is_there(file, user) || path_still_exists(entry_path(file, user, STAMP_SUFFIX, path), 0, &attributes) <= 0)
		return;
	bool is_newest = time_is_before(since, attributes.st_mtim) && !time_is_before(attributes.st_mtim, best->time);

	if (is_newest && !is_of_stranger(file, best->owner, attributes.st_uid)) {
		best->stamp = read_stamp_for(path, best->modified);
		best->time = attributes.st_mtim;
	}
}

/* Whoever has made the output owns it, so the other users' stores need no search, which would list a directory of any
 * size. This user's stamp for a colleague's output counts only until that output changes, because the colleague does
 * not know of it. */
struct once_stamp store_read_stamp(const char *file, const struct stat *attributes)
{
	const struct timespec ever = { .tv_sec = -1 };
	struct newest_stamp best = { .owner = attributes->st_uid, .modified = attributes->st_mtime, .time = ever };

	consider(&best, file, COMMON, ever);
	consider(&best, file, attributes->st_uid, ever);
	if (attributes->st_uid != geteuid())
		consider(&best, file, geteuid(), attributes->st_ctim);
	return best.stamp;
}

/* Returns whether the store has no stamp for the file afterwards. */
static bool erase_stamp(const char *file, uid_t user)
{
	char path[ENTRY_PATH_BYTES];
	struct stat attributes;

	if (lstat(entry_path(file, user, STAMP_SUFFIX, path), &attributes) < 0)
		return true;
	if (unlink(path) < 0)
		return errno == ENOENT;
	tidy(file, user);
	return true;
}

/* A stamp that this user cannot erase is overruled by a newer, empty one. */
int store_write_stamp(const char *file, struct once_stamp stamp, time_t modified)
{
	char path[ENTRY_PATH_BYTES], text[STAMP_TEXT_BYTES], rest[STAMP_TEXT_BYTES] = "";

	(void)erase_stamp(file, geteuid());
	if (!stamp.is_set && erase_stamp(file, COMMON))
		return 0;
	if (stamp.is_set)
		snprintf(rest, sizeof(rest), MTIME_HEAD "%jd\n", (intmax_t)modified);
	int rc = store_put(file, STAMP_SUFFIX, store_write_text, stamp_format(stamp, rest, text), path);

	if (rc == 0)
		entry_announce(path);
	return rc;
}
