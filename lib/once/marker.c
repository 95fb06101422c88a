/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/marker.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/file/path.h"
#include "lib/once/terms.h"

#define ALWAYS_EMPTY "empty\n" /* The work itself has left no visible entry, so the directory stays done. */

const char *marker_inside(const char *directory, char ret[ENTRY_PATH_BYTES])
{
	snprintf(ret, ENTRY_PATH_BYTES, "%s/" ONCE_MARKER, directory);
	return ret;
}

/* Returns false if `link` is no symbolic link. The marker's name depends on the link's text, so that a marker which a
 * removed link has left does not count for a link to another directory. */
static bool marker_beside(const char *link, char ret[ENTRY_PATH_BYTES])
{
	const char *name = basename(link);
	ssize_t len = readlink(link, ret, PATH_MAX);

	if (len > 0)
		snprintf(ret, ENTRY_PATH_BYTES, "%.*s" ONCE_MARKER "-%016" PRIx64, (int)(name - link), link,
			 hash_bytes(hash_bytes(0, name, strlen(name)), ret, (size_t)len));
	return len > 0;
}

/* Only those entries count that the shell's * matches. */
static bool looks_empty(const char *directory)
{
	return entry_is_empty(directory, ".*");
}

/* ---- reading ---- */

/* Returns whether a marker has no text besides a stamp. */
static bool is_plain(const char *marker, const struct stat *attributes)
{
	char rest[STAMP_TEXT_BYTES];

	return attributes->st_size == 0 || (stamp_read(marker, rest).is_set && !*rest);
}

/* A marker with text says that the directory never had visible entries. So does one that is as new as the directory,
 * which early releases left. */
int marker_check(const char *directory, const char *given, const struct stat *attributes)
{
	char marker[ENTRY_PATH_BYTES];
	struct stat of_marker;
	int rc = path_still_exists(marker_inside(directory, marker), 0, &of_marker);

	if (rc > 0) {
		bool was_emptied = time_is_before(of_marker.st_mtim, attributes->st_mtim) && looks_empty(directory) &&
				   is_plain(marker, &of_marker);

		return was_emptied ? -EISDIR : 0;
	}
	if (marker_beside(given, marker))
		rc = path_still_exists(marker, 0, &of_marker);
	if (rc == 0)
		return -EISDIR;
	return MIN(rc, 0);
}

struct once_stamp marker_read_stamp(const char *directory)
{
	char marker[ENTRY_PATH_BYTES], rest[STAMP_TEXT_BYTES];

	return stamp_read(marker_inside(directory, marker), rest);
}

/* ---- writing ---- */

/* Gives the marker the time of the oldest file, so that a purge of old files removes it no later than the data. */
static void age(const char *directory, const char *marker)
{
	char root[PATH_MAX];
	struct stat own;

	snprintf(root, sizeof(root), "%s", directory);
	if (lstat(marker, &own) < 0)
		return;
	FTS *walk = fts_open((char *[]){ root, NULL }, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_XDEV | FTS_NOCHDIR, NULL);
	struct timespec oldest = own.st_mtim;

	if (!walk)
		return;
	for (const FTSENT *entry; (entry = fts_read(walk));)
		if (entry->fts_info == FTS_F && time_is_before(entry->fts_statp->st_mtim, oldest))
			oldest = entry->fts_statp->st_mtim;
	fts_close(walk);
	(void)utimensat(AT_FDCWD, marker, (struct timespec[]){ { .tv_nsec = UTIME_OMIT }, oldest },
			AT_SYMLINK_NOFOLLOW);
}

/* A marker that exists may have another stamp. It is replaced in one step, because callers without the lock refuse a
 * directory that has none. */
static int create_or_replace(const char *marker, const char *text)
{
	char next[ENTRY_PATH_BYTES + sizeof(".new")];

	if (!entry_exists(marker))
		return entry_create(marker, text);
	snprintf(next, sizeof(next), "%s.new", marker);
	(void)unlink(next);
	int rc = entry_create(next, text);

	if (rc < 0)
		return rc;
	return entry_move_here(marker, next);
}

static int write_inside(const char *directory, struct once_stamp stamp, entry_change *create)
{
	char marker[ENTRY_PATH_BYTES], text[STAMP_TEXT_BYTES];

	stamp_format(stamp, looks_empty(directory) ? ALWAYS_EMPTY : "", text);
	int rc = entry_force(create, marker_inside(directory, marker), text);

	if (rc == 0)
		age(directory, marker);
	return rc;
}

int marker_write(const char *directory, struct once_stamp stamp)
{
	return write_inside(directory, stamp, create_or_replace);
}

/* The target may be the output of other work, so a marker that it has stays as it is. */
int marker_write_for_link(const char *link)
{
	char marker[ENTRY_PATH_BYTES];
	int rc = write_inside(link, (struct once_stamp){ 0 }, entry_create);

	if ((rc == -EACCES || rc == -EPERM || rc == -EROFS) && marker_beside(link, marker))
		rc = entry_force(entry_create, marker, "");
	return rc;
}
