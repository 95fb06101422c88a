/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/output.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/path.h"
#include "lib/once/marker.h"
#include "lib/once/record.h"
#include "lib/once/store.h"

static struct once_stamp read_stamp(const char *path)
{
	struct stat attributes;

	if (lstat(path, &attributes) < 0)
		return (struct once_stamp){ 0 };
	if (S_ISDIR(attributes.st_mode))
		return marker_read_stamp(path);
	return store_read_stamp(path, &attributes);
}

/* ---- the path ---- */

/* The work may make its output a symbolic link. That link is not followed while the work is unfinished or if it has a
 * stamp, because its own path has the record, the stamp and the lock. The paths are compared, because the holder may
 * have moved the link away since it was followed. */
static void stay_at_own_link(struct output *o, const char *path, const char *name)
{
	char directory[PATH_MAX], link[PATH_MAX];

	snprintf(directory, sizeof(directory), "%.*s.", (int)(name - path), path);
	if (path_resolve(directory, link) < 0)
		return;
	size_t len = link[1] ? strlen(link) : 0;

	if (snprintf(link + len, sizeof(link) - len, "/%s", name) >= (int)(sizeof(link) - len))
		return;
	if (strcmp(link, o->path) == 0)
		return;
	if (record_exists(link) > 0 || read_stamp(link).is_set)
		memcpy(o->path, link, sizeof(o->path));
	else
		memcpy(o->link, link, sizeof(o->link));
}

int output_resolve(struct output *o, const char *path)
{
	const char *name = basename(path);

	if (*path && (!*name || strcmp(name, ".") == 0 || strcmp(name, "..") == 0))
		return -EISDIR;
	snprintf(o->given, sizeof(o->given), "%s", path);
	if (stat(path, &o->seen) < 0)
		o->seen = (struct stat){ 0 };
	if (*path != '/' && getcwd(o->path, sizeof(o->path))) /* the record may be above the working directory */
		path_refresh(o->path);
	int rc = path_resolve_now(path, o->path);

	if (rc == 0 && strcmp(path, o->path) != 0)
		stay_at_own_link(o, path, name);
	return rc;
}

int output_refresh(struct output *o)
{
	char path[PATH_MAX];

	return output_resolve(o, memcpy(path, o->path, sizeof(path)));
}

/* ---- the look ---- */

/* Returns 1 if the output exists both before and after a search that finds no record, and otherwise 0 or an error. Both
 * checks are needed without the lock: another process may begin the work and create the output after the search, or
 * fail and remove the output and the record before it. The stamp is read before the search, because an attempt writes
 * it while its record still exists. */
static int exists_without_record(struct output *o, bool reads_stamp, struct stat *ret)
{
	int rc = entry_stat(o->path, ret);

	if (rc <= 0)
		return rc;
	if (reads_stamp)
		o->stamp = read_stamp(o->path);
	rc = record_exists(o->path);
	if (rc != 0)
		return MIN(rc, 0);
	return path_still_exists(o->path, 0, ret);
}

static bool is_unchanged(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && !time_is_before(a->st_ctim, b->st_ctim) &&
	       !time_is_before(b->st_ctim, a->st_ctim);
}

/* An NFS client knows that no record exists only as of its last refresh. So the answer counts only for an output that
 * is older than that refresh, and a new or changed one needs a second refresh. */
static int is_finished(struct output *o, bool reads_stamp)
{
	struct stat now;
	int rc = exists_without_record(o, reads_stamp, &now);

	if (rc > 0 && !is_unchanged(&o->seen, &now)) {
		path_refresh(o->path);
		rc = exists_without_record(o, reads_stamp, &now);
	}
	if (rc <= 0 || !S_ISDIR(now.st_mode))
		return rc;
	rc = marker_check(o->path, o->given, &now);
	if (rc == -EISDIR && (record_exists(o->path) > 0 || !entry_exists(o->path)))
		return 0; /* A rebuild has just moved the directory away. */
	return rc < 0 ? rc : 1;
}

int output_look(struct output *o, struct once_stamp wanted)
{
	int finished = is_finished(o, wanted.is_set);

	if (finished < 0)
		return finished;
	if (finished && (!wanted.is_set || stamp_equals(o->stamp, wanted)))
		return ONCE_IS_DONE;
	int rc = record_check_directory(o->path);

	if (rc < 0)
		return rc;
	return finished ? ONCE_IS_OUTDATED : ONCE_IS_MISSING;
}

/* ---- the mark ---- */

int output_mark(const struct output *o, struct once_stamp stamp)
{
	struct stat own, target;
	int rc = 0;

	if (lstat(o->path, &own) < 0)
		return -errno;
	if (S_ISDIR(own.st_mode))
		return marker_write(o->path, stamp);
	if (S_ISLNK(own.st_mode) && stat(o->path, &target) == 0 && S_ISDIR(target.st_mode))
		rc = marker_write_for_link(o->path);
	if (rc == 0 && stamp.is_set)
		rc = store_write_stamp(o->path, stamp, own.st_mtime);
	return rc;
}
