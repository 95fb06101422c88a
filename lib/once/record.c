/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/record.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/path.h"
#include "lib/job/pool_directory.h"
#include "lib/once/marker.h"

#define LINGERS "lingers\n"

/* ---- the record ---- */

struct ancestor {
	char path[PATH_MAX]; /* with a final slash; empty before the first step */
	dev_t device;        /* of the nearest ancestor that exists */
};

/* Steps to the next ancestor of the file, and sets r->path to the record's path there. The walk ends with the file
 * system, because other hosts may not share the one above it, and a lookup there may start an automounter. */
static bool go_up(struct record *r, const char *file, struct ancestor *a)
{
	const char *slash = memrchr(file, '/', strlen(*a->path ? a->path : file) - 1);
	struct stat attributes;

	if (!slash)
		return false;
	snprintf(a->path, sizeof(a->path), "%.*s/", (int)(slash - file), file);
	snprintf(r->path, sizeof(r->path), "%s" RECORD_NAME, a->path, record_hash(slash + 1));
	if (stat(a->path, &attributes) < 0)
		return true;
	if (!a->device)
		a->device = r->device = attributes.st_dev;
	return a->device == attributes.st_dev;
}

/* Returns 1 with r->path, 0, or an error. Any ancestor may have the record, because the work creates directories. */
static int find(struct record *r, const char *file)
{
	struct stat attributes;

	for (struct ancestor a = { 0 }; go_up(r, file, &a);) {
		if (entry_stat(r->path, &attributes) == 0) /* Only a record that seems to exist costs a request. */
			continue;
		int rc = path_still_exists(r->path, 0, &attributes);

		if (rc && rc != -ENAMETOOLONG)
			return rc;
	}
	return 0;
}

static int create_in_nearest(struct record *r, const char *file, const char *text, bool skips_empty)
{
	int rc = -ENOENT;

	for (struct ancestor a = { 0 }; (rc == -ENOENT || rc == -ENAMETOOLONG) && go_up(r, file, &a);)
		if (!skips_empty || !entry_is_empty(a.path, NULL))
			rc = entry_create(r->path, text);
	return rc;
}

/* An empty directory gets the record only as a last resort, because work such as `git clone` needs it empty. */
static int create(struct record *r, const char *file, struct once_stamp stamp)
{
	char text[STAMP_TEXT_BYTES];
	int rc = create_in_nearest(r, file, stamp_format(stamp, "", text), true);

	if (rc < 0)
		rc = create_in_nearest(r, file, text, false);
	return rc;
}

int record_ensure(struct record *r, const char *file, struct once_stamp stamp)
{
	int rc = find(r, file);

	if (rc == 0)
		return create(r, file, stamp);
	return MIN(rc, 0);
}

/* It uses access() and not AT_EACCESS, which glibc before 2.33 may answer from the mode bits alone. */
int record_check_directory(const char *file)
{
	struct record r;
	int rc = -ENOENT;

	for (struct ancestor a = { 0 }; rc == -ENOENT && go_up(&r, file, &a);)
		rc = access(a.path, W_OK | X_OK) < 0 ? -errno : 0;
	return rc;
}

struct record_note record_read(const char *file)
{
	struct record_note note = { 0 };
	char rest[STAMP_TEXT_BYTES];
	struct record r;

	if (find(&r, file) > 0) {
		note.stamp = stamp_read(r.path, rest);
		note.lingers = strcmp(rest, LINGERS) == 0;
	}
	return note;
}

void record_write(const struct record *r, struct record_note note)
{
	char text[STAMP_TEXT_BYTES];
	int fd = open(r->path, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	stamp_format(note.stamp, note.lingers ? LINGERS : "", text);
	(void)!write(fd, text, strlen(text));
	close(fd);
}

/* ---- the copy ---- */

/* The time of a copy is the beginning of the attempt by the output's clock. */
struct copy {
	char path[ENTRY_PATH_BYTES]; /* in the pool, or else in `home`; "" if there is neither */
	char home[PATH_MAX];         /* ~/.paxshm, which may be absent; "" if its path is unknown */
};

/* The look at the directory also makes an NFS client forget that the copy was absent. */
static void locate_copy(const char *file, struct copy *ret)
{
	char pool[PATH_MAX];
	struct stat attributes;

	*ret->path = *ret->home = *pool = '\0';
	pool_find_for_files(pool, ret->home);
	const char *directory = path_still_exists(pool, 0, &attributes) > 0 ? pool : ret->home;

	if (directory == ret->home)
		(void)path_still_exists(directory, 0, &attributes);
	if (*directory)
		snprintf(ret->path, sizeof(ret->path), "%s/" RECORD_NAME, directory, record_hash(file));
}

/* Returns whether a copy exists, and describes this very file. A file that is older than the attempt is not its output:
 * it only has the same path, on another node's disk. Another user's file does not count either, because that user may
 * have finished the work, and cannot remove this user's copy. A finished directory is as old as its marker, because
 * tasks may write in it. */
static bool copy_counts(const char *file, const struct copy *copy)
{
	char marker[ENTRY_PATH_BYTES];
	struct stat output, of_marker, of_copy;

	if (entry_stat(copy->path, &of_copy) <= 0 || path_still_exists(copy->path, 0, &of_copy) <= 0 ||
	    lstat(file, &output) < 0)
		return false;
	if (S_ISDIR(output.st_mode) && entry_stat(marker_inside(file, marker), &of_marker) > 0)
		output.st_ctim = of_marker.st_ctim;
	return output.st_uid == of_copy.st_uid && !time_is_before(output.st_ctim, of_copy.st_mtim);
}

/* A failure is ignored, because the record alone suffices in most cases. */
static void create_copy(const char *file, struct copy *ret)
{
	locate_copy(file, ret);
	if (entry_create(ret->path, "") == -ENOENT && mkdir(ret->home, 0700) == 0)
		(void)entry_create(ret->path, "");
}

/* Returns whether there was a copy. An earlier attempt may have run in another of the user's pools, or in none. */
static bool remove_copies(const char *file, struct copy *ret)
{
	char pattern[2 * ENTRY_PATH_BYTES];
	glob_t others = { 0 };

	locate_copy(file, ret);
	bool existed = unlink(ret->path) == 0;

	snprintf(pattern, sizeof(pattern), "%s/{,*/}%s", ret->home, basename(ret->path));
	if (*ret->home && glob(pattern, GLOB_BRACE, NULL, &others) == 0)
		for (size_t i = 0; i < others.gl_pathc; i++)
			(void)unlink(others.gl_pathv[i]);
	globfree(&others);
	return existed;
}

/* ---- both ---- */

int record_exists(const char *file)
{
	struct record r;
	struct copy copy;
	int rc = find(&r, file);

	if (rc)
		return rc;
	locate_copy(file, &copy);
	return copy_counts(file, &copy);
}

int record_ensure_both(struct record *r, const char *file, struct once_stamp stamp)
{
	struct copy copy;
	int rc = record_ensure(r, file, stamp);

	if (rc == 0)
		create_copy(file, &copy);
	return rc;
}

int record_renew(struct record *r, const char *file, struct once_stamp stamp)
{
	struct stat record;
	struct copy copy;
	int rc = find(r, file);

	if (rc > 0) {
		(void)unlink(r->path);
		rc = record_ensure(r, file, stamp);
	} else if (rc == 0) {
		rc = create(r, file, stamp);
	}
	if (rc < 0)
		return rc;
	rc = entry_stat(r->path, &record);
	if (rc <= 0)
		return rc;
	create_copy(file, &copy);
	(void)utimensat(AT_FDCWD, copy.path, (struct timespec[]){ record.st_mtim, record.st_mtim }, 0);
	return 0;
}

static int fail_to_remove(const char *path, int rc)
{
	print_error("paxshm: %s: this record of unfinished work cannot be removed\n", path);
	return rc;
}

int record_remove(const struct record *r, const char *file)
{
	struct copy copy;
	bool had_copy = remove_copies(file, &copy);

	if (!had_copy && copy_counts(file, &copy))
		return fail_to_remove(copy.path, -EACCES);
	int rc = entry_force(entry_remove, r->path, NULL);

	if (rc == -ENOENT)
		return had_copy;
	if (rc < 0)
		return fail_to_remove(r->path, rc);
	return 1;
}

int record_find_and_remove(const char *file)
{
	struct record r;
	int rc = find(&r, file);

	if (rc < 0)
		return rc;
	if (rc == 0)
		*r.path = '\0';
	return record_remove(&r, file);
}
