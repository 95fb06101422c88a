/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marker: the files that say whether work is done (docs/dev/protocol.md). The work may create FILE itself, so a record
 * exists while it is unfinished, and a copy of that record in the pool. The work is done if FILE exists and neither of
 * them does. Every form of `once` takes these steps:
 *
 *	marker_resolve()
 *	marker_needed()    without the lock, so that work which is done needs none
 *	try the lock of the file, which is all that a lone caller needs. If that fails:
 *		marker_still_needed() under the shared lock, so that all waiters look at the same time
 *		wait for the exclusive lock, if the work is still needed
 *	marker_begin()
 *	marker_retry()     if an earlier attempt has left FILE
 *	do the work
 *	marker_sync()      if the work has succeeded
 *	marker_finish() or marker_abandon(), but only if the lock is still held: the record may be another holder's
 *	release the lock
 *	file_system_unwatch() on `watch`, unless the process exits
 *
 * Where a job's cluster passes the locks of files on, the caller first takes that cluster's lock MARKER_QUEUE + key in
 * the same way, looks again, and holds it to the end. So only one node of a job joins the pool. Exclusion never depends
 * on that lock, so its loss is ignored.
 *
 * Used by: paxshm_once_begin(), paxctl once and the Python package.
 */
#ifndef PAXSHM_LIB_ONCE_MARKER_H
#define PAXSHM_LIB_ONCE_MARKER_H

#include <linux/limits.h>
#include <stdbool.h>
#include <sys/stat.h>

#define MARKER_IN_DIRECTORY ".paxshm-done"
#define MARKER_QUEUE "once:"
#define MARKER_ADVICE "name a file in it, remove it or, if it is complete, create " MARKER_IN_DIRECTORY " in it"
#define MARKER_PATH_BYTES (PATH_MAX + 40) /* of a path with the name of a record or a hidden marker appended */

/* What becomes of the output of an unfinished attempt. */
enum marker_mode {
	MARKER_DEFAULT, /* It is set aside if little is lost by that. Otherwise the work is refused. */
	MARKER_CLEAN,   /* It is always set aside, and the work must create FILE. */
	MARKER_RESUME,  /* It stays. */
};

/* The caller sets the first two fields, and zeroes the rest. */
struct marker {
	enum marker_mode mode;
	void (*find_pool)(char *ret_pool, char *ret_home); /* pool_find_for_files(); NULL: the copy is ignored */

	char path[PATH_MAX];            /* FILE, resolved, so that it means the same file after a chdir() */
	char given[PATH_MAX];           /* FILE as marker_resolve() got it, which may be a link */
	char record[MARKER_PATH_BYTES]; /* valid after marker_begin() has returned 1 */
	char aside[MARKER_PATH_BYTES];  /* where marker_retry() has put FILE; "" if it has not */
	bool is_retry;                  /* marker_begin() has found FILE, or a dangling link in its place */
	struct stat seen;               /* FILE before its directories were refreshed; zeros if it was absent */
	int synced;                     /* 0 before marker_sync(); then 1, or its write error */
	dev_t device;                   /* of FILE's nearest ancestor that exists */
	int watch;                      /* from file_system_watch(), after marker_begin() has returned 1; else -1 */
};

/* Returns as path_resolve_now(). -EISDIR: only a directory can have this path, such as "done/" or "done/.". */
int marker_resolve(struct marker *m, const char *path);

/* Returns 0 if the work is done, and 1 if it is not and FILE seems creatable. Otherwise it returns the reason why FILE
 * cannot be created (-EACCES, -EROFS), an error of stat(2), or -EISDIR if FILE is a directory with neither a marker nor
 * a record, or one that has lost all its visible entries since its work was done. */
int marker_needed(struct marker *m);

/* Looks again, because the previous holder may have done the work. Returns as marker_resolve() and marker_needed(). */
int marker_still_needed(struct marker *m);

/* As marker_still_needed(), but after 1 the record exists. Also returns the errors of open(2). */
int marker_begin(struct marker *m);

/* Deals with the earlier output as `mode` says. Check the lock first. `is_at_site` means that all users share that
 * lock. Returns 0, or prints the reason and returns -ENOTEMPTY if the work must not run. Also returns the errors of
 * open(2). */
int marker_retry(struct marker *m, bool is_at_site);

/* Waits until FILE's data is on disk, and with a watch all data on its file system, unless it has done so. That may
 * take minutes, so check the lock afterwards. marker_finish() reports a write error. */
void marker_sync(struct marker *m);

#define MARKER_UNRECORDED 1

/* Creates FILE and its directories unless it exists, or the hidden marker if it is a directory. Then removes the
 * record. Returns 0, an error of open(2), mkdir(2) or unlink(2), or MARKER_UNRECORDED: the work is done, but FILE
 * existed and neither record did, so other callers may have used FILE too early. If a record cannot be removed, it
 * prints the record's path, which a program cannot learn from the error. It acts as marker_abandon() after a write
 * error, which it returns, and if the work had to create FILE and has not, which it prints and returns as -ENOENT. */
int marker_finish(struct marker *m);

/* Ensures that a record exists if FILE does, even as a dangling link. Otherwise it removes the record. */
void marker_abandon(struct marker *m);

#endif
