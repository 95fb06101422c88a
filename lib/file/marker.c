/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/file/marker.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/nfs.h"
#include "lib/file/path.h"

static int exists(const char *path, struct stat *ret)
{
	if (stat(path, ret) == 0)
		return 1;
	return errno == ENOENT ? 0 : -errno;
}

/* As exists(), but it makes an NFS client revalidate a file that it believes to exist. A cached absence is still
 * trusted. */
static int still_exists(const char *path, struct stat *ret)
{
	struct statx fresh;

	(void)statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_CTIME, &fresh);
	return exists(path, ret);
}

/* A file that exists is left as it is. */
static int create_file(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);

	if (fd < 0)
		return errno == EEXIST ? 0 : -errno;
	close(fd);
	return 0;
}

static const char *hidden_marker(const struct marker *m, char ret[MARKER_PATH_BYTES])
{
	snprintf(ret, MARKER_PATH_BYTES, "%s/" MARKER_IN_DIRECTORY, m->path);
	return ret;
}

/* ---- the record ---- */

struct ancestor {
	char path[PATH_MAX]; /* with a final slash; empty before the first step */
	dev_t device;        /* of the nearest ancestor that exists */
};

/* Steps to the next ancestor of FILE, and sets m->record to the record's path there. The walk ends with FILE's file
 * system, because other hosts may not share the one above it, and a lookup there may start an automounter. */
static bool go_up(struct marker *m, struct ancestor *a)
{
	const char *slash = memrchr(m->path, '/', strlen(*a->path ? a->path : m->path) - 1);
	struct stat attributes;

	if (!slash)
		return false;
	snprintf(a->path, sizeof(a->path), "%.*s/", (int)(slash - m->path), m->path);
	snprintf(m->record, sizeof(m->record), "%s.paxshm-unfinished-%016" PRIx64, a->path,
		 hash_bytes(0, slash + 1, strlen(slash + 1)));
	if (stat(a->path, &attributes) < 0)
		return true;
	if (!a->device)
		a->device = attributes.st_dev;
	return a->device == attributes.st_dev;
}

/* Returns 1 with m->record, 0, or an error. Any ancestor may have the record, because the work creates directories. */
static int find_record(struct marker *m)
{
	struct stat attributes;

	for (struct ancestor a = { 0 }; go_up(m, &a);) {
		int rc = still_exists(m->record, &attributes);

		if (rc && rc != -ENAMETOOLONG)
			return rc;
	}
	return 0;
}

static bool is_empty_or_absent(const char *path)
{
	DIR *directory = opendir(path);
	const struct dirent *entry;

	if (!directory)
		return errno == ENOENT;
	while ((entry = readdir(directory)) && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0))
		;
	closedir(directory);
	return !entry;
}

static int create_record(struct marker *m, bool skips_empty)
{
	int rc = -ENOENT;

	for (struct ancestor a = { 0 }; (rc == -ENOENT || rc == -ENAMETOOLONG) && go_up(m, &a);)
		if (!skips_empty || !is_empty_or_absent(a.path))
			rc = create_file(m->record);
	return rc;
}

/* An empty directory gets the record only as a last resort, because work such as `git clone` needs it empty. */
static int ensure_record(struct marker *m)
{
	int rc = find_record(m);

	if (rc == 0 && create_record(m, true) < 0)
		rc = create_record(m, false);
	return MIN(rc, 0);
}

/* ---- before the work ---- */

/* The work may make FILE a symbolic link. While that work is unfinished, the link is not followed, because its own path
 * has the record and the lock. */
static void stay_at_unfinished_link(struct marker *m, const char *path, const char *name)
{
	struct marker link;
	struct stat attributes;

	if (lstat(path, &attributes) < 0 || !S_ISLNK(attributes.st_mode))
		return;
	snprintf(link.record, sizeof(link.record), "%.*s.", (int)(name - path), path);
	if (path_resolve(link.record, link.path) < 0)
		return;
	size_t len = link.path[1] ? strlen(link.path) : 0;

	if (snprintf(link.path + len, sizeof(link.path) - len, "/%s", name) < (int)(sizeof(link.path) - len) &&
	    find_record(&link) > 0)
		memcpy(m->path, link.path, sizeof(m->path));
}

int marker_resolve(struct marker *m, const char *path)
{
	const char *name = basename(path);

	if (*path && (!*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0))
		return -EISDIR;
	if (stat(path, &m->seen) < 0)
		m->seen = (struct stat){ 0 };
	if (*path != '/' && getcwd(m->path, sizeof(m->path))) /* the record may be above the working directory */
		path_refresh(m->path);
	int rc = path_resolve_now(path, m->path);

	if (rc == 0)
		stay_at_unfinished_link(m, path, name);
	return rc;
}

/* Returns 1 if FILE exists both before and after a search that finds no record, and otherwise 0 or an error. Both
 * checks are needed without the lock: another process may begin the work and create FILE after the search, or fail and
 * remove FILE and the record before it. */
static int exists_without_record(struct marker *m, struct stat *ret)
{
	int rc = exists(m->path, ret);

	if (rc <= 0 || (rc = find_record(m)) != 0)
		return MIN(rc, 0);
	return still_exists(m->path, ret);
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
	       a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

/* An NFS client knows that no record exists only as of its last refresh. So the answer counts only for a FILE that is
 * older than that refresh, and a new or changed one needs a second refresh. */
static int is_done(struct marker *m)
{
	char hidden[MARKER_PATH_BYTES];
	struct stat now;
	int rc = exists_without_record(m, &now);

	if (rc > 0 && !is_unchanged(&m->seen, &now)) {
		path_refresh(m->path);
		rc = exists_without_record(m, &now);
	}
	if (rc > 0 && S_ISDIR(now.st_mode) && (rc = exists(hidden_marker(m, hidden), &now)) == 0)
		return -EISDIR;
	return rc;
}

/* Checks that the nearest existing ancestor is writable. It uses access() and not AT_EACCESS, which glibc before 2.33
 * may answer from the mode bits alone. */
static int check_directory(struct marker *m)
{
	int rc = -ENOENT;

	for (struct ancestor a = { 0 }; rc == -ENOENT && go_up(m, &a);)
		rc = access(a.path, W_OK | X_OK) < 0 ? -errno : 0;
	return rc;
}

int marker_needed(struct marker *m)
{
	int rc = is_done(m);

	if (rc == 0 && (rc = check_directory(m)) == 0)
		return 1;
	return MIN(rc, 0);
}

int marker_begin(struct marker *m)
{
	char path[PATH_MAX];
	int rc = marker_resolve(m, memcpy(path, m->path, sizeof(path)));

	if (rc == 0 && (rc = marker_needed(m)) > 0 && (rc = ensure_record(m)) == 0)
		return 1;
	return rc;
}

/* ---- after the work ---- */

static int create_directories(const char *path)
{
	char directory[PATH_MAX];

	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		snprintf(directory, sizeof(directory), "%.*s", (int)(slash - path), path);
		if (access(directory, F_OK) < 0 && mkdir(directory, 0777) < 0 && errno != EEXIST)
			return -errno;
	}
	return 0;
}

/* Creates the hidden marker in the directory FILE. It makes the directory writable for a moment if the work left it
 * read-only, as tar(1) does with some archives. */
static int mark_directory(const struct marker *m, mode_t mode)
{
	char hidden[MARKER_PATH_BYTES];
	int rc = create_file(hidden_marker(m, hidden));

	if (rc != -EACCES || chmod(m->path, mode | S_IWUSR) < 0)
		return rc;
	rc = create_file(hidden);
	(void)chmod(m->path, mode);
	return rc;
}

/* Touches FILE's directory one clock tick later. NFS 3 detects changes by time stamps, so a waiter that looked during
 * the tick of the last change would otherwise still believe that FILE is absent, and would repeat the work. */
static void give_directory_a_new_time(const struct marker *m)
{
	char directory[PATH_MAX];

	nfs_await_tick();
	snprintf(directory, sizeof(directory), "%.*s/", (int)(strrchr(m->path, '/') - m->path), m->path);
	(void)utimensat(AT_FDCWD, directory, NULL, 0);
}

int marker_finish(struct marker *m)
{
	struct stat attributes;

	path_refresh(m->path);   /* the work may have run on other hosts, too */
	nfs_write_back(m->path); /* callers without the lock read FILE as soon as the record is gone */
	int existed = exists(m->path, &attributes), rc = MIN(existed, 0);

	if (!existed && (rc = create_directories(m->path)) == 0)
		rc = create_file(m->path);
	if (existed > 0 && S_ISDIR(attributes.st_mode))
		rc = mark_directory(m, attributes.st_mode);
	if (nfs_version_of(m->path) == NFS_3)
		give_directory_a_new_time(m);
	if (rc < 0 || unlink(m->record) == 0)
		return rc;
	if (errno != ENOENT)
		return -errno;
	return existed ? MARKER_UNRECORDED : 0;
}

void marker_abandon(struct marker *m)
{
	struct stat attributes;

	path_refresh(m->path);
	if (exists(m->path, &attributes) == 0)
		(void)unlink(m->record);
	else
		(void)ensure_record(m); /* the work may have removed it with its directory */
}
