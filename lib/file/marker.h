/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marker: the file that says that some work is done. Every form of `once` takes these steps:
 *
 *	marker_needed()    without the lock, so that work which is done needs none
 *	acquire the lock of the file
 *	marker_needed()    again: the holder before may have done the work
 *	do the work
 *	marker_create()    if the work has succeeded, and the lock is still held
 *	release the lock
 *
 * `path` is a result of marker_resolve(), so that it means the same file after a chdir().
 *
 * Used by: paxshm_once_begin() and paxctl once.
 */
#ifndef PAXSHM_LIB_FILE_MARKER_H
#define PAXSHM_LIB_FILE_MARKER_H

#include <linux/limits.h>
#include <stdbool.h>

/* As path_resolve_now(). -EISDIR: only a directory can have this path, such as "done/" or "done/.". */
int marker_resolve(const char *path, char ret[PATH_MAX]);

/* As path_exists_now(). -EISDIR: it is a directory, which says nothing of the work. */
int marker_exists(const char *path);

/* 0: the marker exists. 1: it does not, and no reason is known why it could not be created. Otherwise an error of
 * marker_exists(), or that reason: -EACCES, -EROFS. Unless `again`, it trusts what marker_resolve() has just seen. */
int marker_needed(const char *path, bool again);

#define MARKER_EXISTED 1

/* Creates an empty file, and the directories that it lacks. Returns 0, an error of open(2) or mkdir(2), or
 * MARKER_EXISTED: the file is left as it is. */
int marker_create(const char *path);

#endif
