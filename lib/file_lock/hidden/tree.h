/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree: the directories above a file in which hidden files can lie, and what their permissions say about other users.
 * ../README.md has the rules.
 *
 * The directories begin at the mount point, but the root directory does not count. On a shared file system, a public
 * directory such as /scratch counts only for its own entries, so that not all users of a cluster depend on one file.
 *
 * Used by: pool_file.c, range_lock.c and lock_file.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_TREE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_TREE_H

#include "lib/file/place.h"
#include "lib/file_lock/hidden/hidden_file.h"
#include "lib/file_lock/hidden/writers.h"

#define SHARED_LOCK_FILE ".paxshm-locks"
#define POOL_FILE ".paxshm-pool"

/* A directory is given by the length of its path, which begins the file's. */
struct tree {
	const char *path;
	struct mount mount;
	uid_t user;        /* the effective one of this process */
	size_t first, end; /* the directories are: for (at = first; at < end; at = tree_next(tree, at)) */

	size_t top; /* the highest that this user can write, but root prefers one that others can; 0: none */
	struct stat of_top;
	struct stat of_first, of_last; /* zeros if there are no directories */

	size_t seal; /* the highest that only its owner can enter; 0: none */
	uid_t seal_owner;

	struct writers writers; /* of the top and the directories below it, except public ones */
	bool has_own_directory;
	bool has_shared_directory; /* others can write one that is not public, even above the top */
};

/* `path` is resolved. Returns 0, or an error that hides a directory. */
int tree_find(const char *path, struct tree *ret);
size_t tree_next(const struct tree *t, size_t directory);

/* Returns whether all can create files in a directory, but none can remove those of others, as in /tmp. */
bool tree_is_public(const struct stat *st);
bool tree_is_public_top(const struct tree *t, size_t directory);

/* Returns whether no other user can reach the file. */
bool tree_is_private(const struct tree *t);

/* Returns whether the mount binds a part of a tree, above which other users may have their shared lock file. */
bool tree_may_hide_lock_file(const struct tree *t);

/* The same, but it also judges by the owner of the locked file. `of_file` is zeros if that is absent. */
bool tree_may_hide_lock_file_of(const struct tree *t, const struct stat *of_file);

/* Returns `ret`, with the path of a directory. */
char *tree_directory(const struct tree *t, size_t directory, char ret[HIDDEN_PATH_BYTES]);

/* Returns `ret`, with the path of a hidden file. Above the seal, its name ends in the number of the seal's owner, so
 * that private paths have nothing in common with other paths. */
char *tree_hidden_path(const struct tree *t, size_t directory, const char *name, char ret[HIDDEN_PATH_BYTES]);

/* Returns whether a hidden file above the seal is a stranger's, who could otherwise stall a private path. */
bool tree_is_intruder(const struct tree *t, size_t directory, const struct stat *st);

/* Returns whom the shared lock file of a directory must admit, if `writers` can write the path. */
struct writers tree_writers_of_lock_file(const struct tree *t, size_t directory, struct writers writers);

/* Describes the locked file itself, with only its type, mode, owner, group, inode and links. Returns 1, 0 if the file
 * is absent or out of reach, or -errno. */
int tree_examine_file(const char *path, struct stat *ret);

#endif
