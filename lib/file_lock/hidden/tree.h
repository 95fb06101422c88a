/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree: the directories above a file in which hidden files can lie, and the top among them, where new ones are created.
 *
 * They begin at the mount point. The root directory does not count, nor does a public sticky directory or anything
 * above it, because strangers can write there.
 *
 * The top is the highest directory that this user and another one can write, or else the highest that this user can.
 * Below a public directory of a local disk, such as /tmp, only the first kind counts: temporary directories stay empty.
 *
 * The file may itself be a directory that another user can write. If the top has no colleagues, they can meet only
 * inside it. It never replaces the top, because a holder may create or rename it.
 *
 * Used by: pool_file.c, range_lock.c, and the acquire of a file's lock.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_TREE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_TREE_H

#include "lib/file_lock/hidden/hidden_file.h"
#include "lib/file/place.h"

/* A directory is given by the length of its path, which begins the file's. */
struct tree {
	const char *path;
	struct mount mount;
	size_t first, end; /* the directories are: for (at = first; at < end; at = tree_next(tree, at)) */
	size_t top;        /* 0: this user can write none */
	struct stat of_top;
	bool has_colleagues;      /* another user can write the top */
	bool is_shared_directory; /* the file is one, and `end` stands for it */
	bool meets_inside;        /* it needs a shared lock file of its own, which this user can create */
	struct stat of_file;
};

/* `path` is resolved. With `needs_top`, both kinds count below /tmp too. Returns 0, or an error that hides a
 * directory. */
int tree_find(const char *path, bool needs_top, struct tree *ret);
size_t tree_next(const struct tree *t, size_t directory);

/* Returns is_shared_directory, or true after an error. For most paths, it makes only one system call. */
bool tree_may_be_shared_directory(const char *path);

/* Returns `ret`, with the path of `name` in the directory. */
char *tree_path(const struct tree *t, size_t directory, const char *name, char ret[HIDDEN_PATH_BYTES]);

#endif
