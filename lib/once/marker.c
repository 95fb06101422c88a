/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/marker.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/file_system.h"
#include "lib/file/path.h"

#define FORCED_TRIES 8u
#define RECORD_NAME ".paxshm-unfinished-%016" PRIx64
#define SHORT_ATTEMPT_S 600 /* so much work may be repeated without the user's consent */
#define ASIDE_MAX 5u        /* without a limit, broken work would leave an output for each task of an array */

/* The answer may come from the client's cache, so it must not decide that the work is done. */
static int exists(const char *path, struct stat *ret)
{
	if (stat(path, ret) == 0)
		return 1;
	return errno == ENOENT ? 0 : -errno;
}

static bool is_before(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec;
}

/* A file that exists is left as it is. */
static int create_file(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);

	if (fd < 0)
		return errno == EEXIST ? 0 : -errno;
	if (*text)
		(void)!write(fd, text, strlen(text));
	close(fd);
	return 0;
}

/* Returns whether a directory is absent or has no entries. With `ignores_hidden`, only those count that the shell's *
 * matches. It reads few entries, whereas readdir(3) would ask an NFS server for up to 1 MiB of them. */
static bool is_empty(const char *path, bool ignores_hidden)
{
	_Alignas(struct dirent64) char entries[512];
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool found = false;
	long len;

	if (fd < 0)
		return errno == ENOENT;
	while (!found && (len = syscall(SYS_getdents64, fd, entries, sizeof(entries))) > 0)
		for (long at = 0; !found && at < len; at += ((struct dirent64 *)(entries + at))->d_reclen) {
			const char *name = entries + at + offsetof(struct dirent64, d_name);

			found = ignores_hidden ? *name != '.' : strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
		}
	close(fd);
	return len == 0;
}

/* ---- the marker of a directory ---- */

static const char *marker_inside(const char *directory, char ret[MARKER_PATH_BYTES])
{
	snprintf(ret, MARKER_PATH_BYTES, "%s/" MARKER_IN_DIRECTORY, directory);
	return ret;
}

/* Returns false if `link` is no symbolic link. The marker's name depends on the link's text, so that a marker which a
 * removed link has left does not count for a link to another directory. */
static bool marker_beside(const char *link, char ret[MARKER_PATH_BYTES])
{
	const char *name = basename(link);
	ssize_t len = readlink(link, ret, PATH_MAX);

	if (len > 0)
		snprintf(ret, MARKER_PATH_BYTES, "%.*s" MARKER_IN_DIRECTORY "-%016" PRIx64, (int)(name - link), link,
			 hash_bytes(hash_bytes(0, name, strlen(name)), ret, (size_t)len));
	return len > 0;
}

/* Returns whether a finished directory has lost its visible entries, as by the shell's * after `rm -r`. A marker with
 * text says that it never had any. So does one that is as new as the directory, which early releases left. */
static bool was_emptied(const char *path, const struct stat *directory, const struct stat *marker)
{
	return !marker->st_size && is_before(marker->st_mtim, directory->st_mtim) && is_empty(path, true);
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
	snprintf(m->record, sizeof(m->record), "%s" RECORD_NAME, a->path, hash_bytes(0, slash + 1, strlen(slash + 1)));
	if (stat(a->path, &attributes) < 0)
		return true;
	if (!a->device)
		a->device = m->device = attributes.st_dev;
	return a->device == attributes.st_dev;
}

/* Returns 1 with m->record, 0, or an error. Any ancestor may have the record, because the work creates directories. */
static int find_record(struct marker *m)
{
	struct stat attributes;

	for (struct ancestor a = { 0 }; go_up(m, &a);) {
		int rc = exists(m->record, &attributes) ? path_still_exists(m->record, 0, &attributes) : 0;

		if (rc && rc != -ENAMETOOLONG)
			return rc;
	}
	return 0;
}

static int create_record(struct marker *m, bool skips_empty)
{
	int rc = -ENOENT;

	for (struct ancestor a = { 0 }; (rc == -ENOENT || rc == -ENAMETOOLONG) && go_up(m, &a);)
		if (!skips_empty || !is_empty(a.path, false))
			rc = create_file(m->record, "");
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

/* ---- the copy of the record ---- */

/* The work may remove the record with its directory, and a container may not see it. All who share the lock see the
 * copy, however. Its time is the beginning of the attempt by FILE's clock. */
struct copy {
	char path[MARKER_PATH_BYTES]; /* in the pool, or else in `home`; "" if there is neither */
	char home[PATH_MAX];          /* ~/.paxshm, which may be absent; "" if its path is unknown */
	struct stat attributes;       /* valid after has_copy() */
};

/* The look at the directory also makes an NFS client forget that the copy was absent. */
static void locate_copy(const struct marker *m, struct copy *ret)
{
	char pool[PATH_MAX];

	*ret->path = *ret->home = *pool = '\0';
	if (m->find_pool)
		m->find_pool(pool, ret->home);
	const char *directory = path_still_exists(pool, 0, &ret->attributes) > 0 ? pool : ret->home;

	if (directory == ret->home)
		(void)path_still_exists(directory, 0, &ret->attributes);
	if (*directory)
		snprintf(ret->path, sizeof(ret->path), "%s/" RECORD_NAME, directory,
			 hash_bytes(0, m->path, strlen(m->path)));
}

/* A FILE that is older than the attempt is not its output, but has the same path on another node's disk. Neither is
 * that of another user, who may have finished the work and cannot remove this user's copy. A finished directory is as
 * old as its marker, because tasks may write in it. */
static bool has_copy(const struct marker *m, struct copy *ret)
{
	char marker[MARKER_PATH_BYTES];
	struct stat file, of_marker, *copy = &ret->attributes;

	locate_copy(m, ret);
	if (exists(ret->path, copy) <= 0 || path_still_exists(ret->path, 0, copy) <= 0 || lstat(m->path, &file) < 0)
		return false;
	if (S_ISDIR(file.st_mode) && exists(marker_inside(m->path, marker), &of_marker) > 0)
		file.st_ctim = of_marker.st_ctim;
	return file.st_uid == copy->st_uid && !is_before(file.st_ctim, copy->st_mtim);
}

/* If this fails, the record alone must do. */
static void create_copy(const struct copy *copy)
{
	if (create_file(copy->path, "") == -ENOENT && mkdir(copy->home, 0700) == 0)
		(void)create_file(copy->path, "");
}

/* Returns whether there was a copy. An earlier attempt may have run in another of the user's pools, or in none. */
static bool remove_copies(const struct marker *m, struct copy *ret)
{
	char pattern[2 * MARKER_PATH_BYTES];
	glob_t others = { 0 };

	locate_copy(m, ret);
	bool existed = unlink(ret->path) == 0;

	snprintf(pattern, sizeof(pattern), "%s/{,*/}%s", ret->home, basename(ret->path));
	for (size_t i = 0, n = !*ret->home || glob(pattern, GLOB_BRACE, NULL, &others) ? 0 : others.gl_pathc; i < n;
	     i++)
		(void)unlink(others.gl_pathv[i]);
	globfree(&others);
	return existed;
}

/* Returns 1 if the record or its copy exists, and otherwise 0 or an error. */
static int is_unfinished(struct marker *m)
{
	struct copy copy;

	return find_record(m) ?: has_copy(m, &copy);
}

/* Creates both records anew while FILE is absent, so that they tell who has begun this attempt, and when. */
static int renew_records(struct marker *m)
{
	struct stat record;
	struct copy copy;

	if (find_record(m) > 0)
		(void)unlink(m->record);
	int rc = ensure_record(m);

	if (rc < 0 || (rc = exists(m->record, &record)) <= 0)
		return rc;
	locate_copy(m, &copy);
	create_copy(&copy);
	(void)utimensat(AT_FDCWD, copy.path, (struct timespec[]){ record.st_mtim, record.st_mtim }, 0);
	return 0;
}

/* ---- before the work ---- */

/* The work may make FILE a symbolic link. While that work is unfinished, the link is not followed, because its own path
 * has the record and the lock. The paths are compared, because the holder may have set the link aside since it was
 * followed. */
static void stay_at_unfinished_link(struct marker *m, const char *path, const char *name)
{
	struct marker link;

	link.find_pool = m->find_pool;
	snprintf(link.record, sizeof(link.record), "%.*s.", (int)(name - path), path);
	if (path_resolve(link.record, link.path) < 0)
		return;
	size_t len = link.path[1] ? strlen(link.path) : 0;

	if (snprintf(link.path + len, sizeof(link.path) - len, "/%s", name) < (int)(sizeof(link.path) - len) &&
	    strcmp(link.path, m->path) != 0 && is_unfinished(&link) > 0)
		memcpy(m->path, link.path, sizeof(m->path));
}

int marker_resolve(struct marker *m, const char *path)
{
	const char *name = basename(path);

	if (*path && (!*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0))
		return -EISDIR;
	m->synced = 0;
	m->watch = -1;
	snprintf(m->given, sizeof(m->given), "%s", path);
	if (stat(path, &m->seen) < 0)
		m->seen = (struct stat){ 0 };
	if (*path != '/' && getcwd(m->path, sizeof(m->path))) /* the record may be above the working directory */
		path_refresh(m->path);
	int rc = path_resolve_now(path, m->path);

	if (rc == 0 && strcmp(path, m->path) != 0)
		stay_at_unfinished_link(m, path, name);
	return rc;
}

/* Returns 1 if FILE exists both before and after a search that finds no record, and otherwise 0 or an error. Both
 * checks are needed without the lock: another process may begin the work and create FILE after the search, or fail and
 * remove FILE and the record before it. */
static int exists_without_record(struct marker *m, struct stat *ret)
{
	int rc = exists(m->path, ret);

	if (rc <= 0 || (rc = is_unfinished(m)) != 0)
		return MIN(rc, 0);
	return path_still_exists(m->path, 0, ret);
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && !is_before(a->st_ctim, b->st_ctim) && !is_before(b->st_ctim, a->st_ctim);
}

/* An NFS client knows that no record exists only as of its last refresh. So the answer counts only for a FILE that is
 * older than that refresh, and a new or changed one needs a second refresh. */
static int is_done(struct marker *m)
{
	char marker[MARKER_PATH_BYTES];
	struct stat now, of_marker;
	int rc = exists_without_record(m, &now);

	if (rc > 0 && !is_unchanged(&m->seen, &now)) {
		path_refresh(m->path);
		rc = exists_without_record(m, &now);
	}
	if (rc <= 0 || !S_ISDIR(now.st_mode))
		return rc;
	if ((rc = path_still_exists(marker_inside(m->path, marker), 0, &of_marker)) > 0)
		return was_emptied(m->path, &now, &of_marker) ? -EISDIR : 1;
	if (marker_beside(m->given, marker))
		rc = path_still_exists(marker, 0, &of_marker);
	return rc ? rc : -EISDIR;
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

int marker_still_needed(struct marker *m)
{
	char path[PATH_MAX];

	file_system_unwatch(&m->watch); /* paxctl begins again if it was stopped before its command started */
	int rc = marker_resolve(m, memcpy(path, m->path, sizeof(path)));

	return rc ? rc : marker_needed(m);
}

/* Returns 1 if FILE exists, even as a dangling link, and otherwise 0 or an error. */
static int has_file(const struct marker *m)
{
	return path_still_exists(m->path, AT_SYMLINK_NOFOLLOW, &(struct stat){ 0 });
}

int marker_begin(struct marker *m)
{
	int rc = marker_still_needed(m);

	if (rc <= 0)
		return rc;
	m->is_retry = has_file(m);
	rc = m->is_retry ? ensure_record(m) : renew_records(m);
	if (rc < 0 || (rc = file_system_watch(m->record, m->device, &m->watch)) < 0)
		return rc;
	return 1;
}

/* ---- the output of an unfinished attempt ---- */

static __thread time_t attempt_began; /* nftw(3) passes no context */

/* The work may have restored a file's mtime, as tar(1) does, and a mere look changes a directory's ctime on BeeGFS. */
static int is_from_another_time(const char *path, const struct stat *entry, int type, struct FTW *at)
{
	(void)path, (void)at;
	if (type == FTW_NS || (S_ISREG(entry->st_mode) && !entry->st_size))
		return false;
	return entry->st_ctime < attempt_began - SHORT_ATTEMPT_S ||
	       MAX(entry->st_mtime, S_ISDIR(entry->st_mode) ? 0 : entry->st_ctime) > attempt_began + SHORT_ATTEMPT_S;
}

/* Returns whether anything at FILE was written long before or after `began`. It may be a checkpoint, made by hand, or
 * an earlier result that was moved there. */
static bool may_be_valuable(const struct marker *m, time_t began)
{
	attempt_began = began;
	return nftw(m->path, is_from_another_time, 16, FTW_PHYS | FTW_MOUNT) != 0;
}

static int refuse(const struct marker *m, const char *why)
{
	print_error("paxshm: %s: the work was not begun, because %s\n", m->path, why);
	return -ENOTEMPTY;
}

/* Nothing is deleted, because the user may have made FILE by hand since the last attempt. The lock keeps the new name
 * unused; NFS lacks RENAME_NOREPLACE. */
static int set_aside(struct marker *m, time_t began)
{
	unsigned n = 0;

	do
		snprintf(m->aside, sizeof(m->aside), "%s.paxshm-partial-%u", m->path, ++n);
	while (lstat(m->aside, &(struct stat){ 0 }) == 0);
	if (m->mode != MARKER_CLEAN && n > ASIDE_MAX)
		return refuse(m, "too many attempts have left their output: remove this one and its copies "
				 "*.paxshm-partial-N, or add --clean or --resume");
	if (m->mode != MARKER_CLEAN && may_be_valuable(m, began))
		return refuse(m, "an attempt did not finish, and this output is not all from its first ten minutes: "
				 "add --resume if the work continues from it, or --clean to set it aside; if it is "
				 "complete, run paxctl once FILE -- true");
	if (rename(m->path, m->aside) < 0) {
		print_error("paxshm: %s: the partial output of an earlier attempt cannot be renamed, so the work was "
			    "not begun: %s; move it away yourself\n",
			    m->path, strerror(errno));
		return -ENOTEMPTY;
	}
	print_error("paxshm: %s: an earlier attempt did not finish, so its partial output was renamed to %s\n", m->path,
		    m->aside);
	return renew_records(m);
}

/* The copy is the older one if the work has removed the record, which was then created again. */
int marker_retry(struct marker *m, bool is_at_site)
{
	struct stat record;
	struct copy copy;
	bool is_own = has_copy(m, &copy);

	if (stat(m->record, &record) < 0)
		return -errno;
	if (!is_at_site && !is_own && record.st_uid != geteuid())
		return refuse(m, "another user, who has another pool, has not finished it: if that attempt has ended, "
				 "remove this output");
	if (m->mode != MARKER_RESUME)
		return set_aside(m, is_own ? MIN(record.st_mtime, copy.attributes.st_mtime) : record.st_mtime);
	create_copy(&copy);
	return 0;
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

/* Creates a file with `text`, or removes the file if `text` is NULL. */
static int change(const char *path, const char *text)
{
	if (text)
		return create_file(path, text);
	return unlink(path) < 0 ? -errno : 0;
}

/* As change(), but it makes the file's directory writable for a moment if the work has left that read-only, as tar(1)
 * does with some archives. The holder of another file may do the same to that directory meanwhile. So this function
 * tries several times, and does not restore a permission to write that it has found. */
static int force_change(const char *path, const char *text)
{
	char directory[MARKER_PATH_BYTES];
	struct stat attributes;
	int rc = change(path, text);

	snprintf(directory, sizeof(directory), "%.*s", (int)(basename(path) - path), path);
	for (unsigned i = 0; i < FORCED_TRIES && rc == -EACCES; i++) {
		if (stat(directory, &attributes) < 0 || chmod(directory, attributes.st_mode | S_IWUSR) < 0)
			break;
		rc = change(path, text);
		(void)chmod(directory, attributes.st_mode & ~(mode_t)S_IWUSR);
	}
	return rc;
}

/* The marker's text says that the work itself has left the directory empty, so that it stays done. */
static int mark_directory(const struct marker *m)
{
	char marker[MARKER_PATH_BYTES];
	int rc = force_change(marker_inside(m->path, marker), is_empty(m->path, true) ? "empty\n" : "");

	if ((rc == -EACCES || rc == -EPERM || rc == -EROFS) && marker_beside(m->path, marker))
		rc = force_change(marker, "");
	return rc;
}

/* Touches FILE's directory one clock tick later. NFS 3 detects changes by time stamps, so a waiter that looked during
 * the tick of the last change would otherwise still believe that FILE is absent, and would repeat the work. */
static void give_directory_a_new_time(const struct marker *m)
{
	char directory[PATH_MAX];

	file_system_await_tick();
	snprintf(directory, sizeof(directory), "%.*s/", (int)(strrchr(m->path, '/') - m->path), m->path);
	(void)utimensat(AT_FDCWD, directory, NULL, 0);
}

/* The record must outlast unwritten data. Callers without the lock read FILE as soon as the record is gone, and Lustre
 * removes a name at once, but keeps a closed file's data in the node's cache, which an eviction discards. FILE is
 * synced by itself first, because syncfs(2) reports no errors before Linux 5.8. */
void marker_sync(struct marker *m)
{
	if (m->synced)
		return;
	path_refresh(m->path); /* the work may have run on other hosts, too */
	int rc = file_system_sync(m->path);

	if (rc == 0 && m->watch >= 0)
		rc = file_system_sync_all(m->watch);
	m->synced = rc < 0 ? rc : 1;
}

/* An empty marker must not take the place of an output. */
static bool lacks_output(const struct marker *m)
{
	struct stat earlier;

	return (m->mode == MARKER_CLEAN || (lstat(m->aside, &earlier) == 0 && earlier.st_size)) && !has_file(m);
}

static int remove_records(struct marker *m, bool has_output)
{
	struct copy copy;
	bool had_copy = remove_copies(m, &copy), copy_stays = !had_copy && has_copy(m, &copy);
	int rc = copy_stays ? -EACCES : force_change(m->record, NULL);

	if (rc == -ENOENT)
		return has_output && !had_copy ? MARKER_UNRECORDED : 0;
	if (rc < 0)
		print_error("paxshm: %s: this record of unfinished work cannot be removed\n",
			    copy_stays ? copy.path : m->record);
	return rc;
}

int marker_finish(struct marker *m)
{
	struct stat attributes;

	if (m->synced < 0) {
		marker_abandon(m);
		return m->synced;
	}
	if (lacks_output(m)) {
		print_error("paxshm: %s: the work has not created this file%s\n", m->path,
			    rename(m->aside, m->path) == 0 ? ", so the earlier output was renamed back; to accept "
							     "that, run paxctl once FILE -- true"
							   : "; for a marker, leave out --clean");
		marker_abandon(m);
		return -ENOENT;
	}
	int existed = path_still_exists(m->path, 0, &attributes), rc = MIN(existed, 0);

	if (!existed && (rc = create_directories(m->path)) == 0)
		rc = force_change(m->path, "");
	if (existed > 0 && S_ISDIR(attributes.st_mode))
		rc = mark_directory(m);
	if (file_system_properties(m->path) & FS_COMPARES_TIMES)
		give_directory_a_new_time(m);
	return rc < 0 ? rc : remove_records(m, existed);
}

void marker_abandon(struct marker *m)
{
	path_refresh(m->path);
	if (has_file(m))
		(void)ensure_record(m); /* the work may have removed it with its directory */
	else
		(void)remove_records(m, false);
}
