/* SPDX-License-Identifier: Apache-2.0 */
/* entry: the operations on single files and directories that the other files of this folder share. */
#ifndef PAXSHM_LIB_ONCE_ENTRY_H
#define PAXSHM_LIB_ONCE_ENTRY_H

#include <linux/limits.h>
#include <sys/stat.h>

#define ENTRY_PATH_BYTES (PATH_MAX + 80) /* of a path to which hidden names are added */

/* Returns 1, 0 or an error. The answer may come from the client's cache, so it must not decide that work is done. */
int entry_stat(const char *path, struct stat *ret);
/* Asks the server whether the path exists, even as a dangling link. An error counts as yes. */
bool entry_exists(const char *path);
bool time_is_before(struct timespec a, struct timespec b);

/* Stores the directory of an absolute path, with its final slash, and returns `ret`. */
const char *entry_parent(const char *path, char ret[ENTRY_PATH_BYTES]);

/* Returns whether a directory is absent, or has no entries other than those that match the pattern `ignored`, which may
 * be NULL. */
bool entry_is_empty(const char *path, const char *ignored);

/* Each of these changes returns 0 or -errno. The first two leave a file that exists as it is. All can read a file
 * with text, whatever the umask is, or a stamp would not count for colleagues, and would stop their cp or tar. */
typedef int entry_change(const char *path, const char *argument);
int entry_create(const char *path, const char *text);
int entry_create_for_all(const char *path, const char *text); /* The same holds for an empty one. */
int entry_remove(const char *path, const char *unused);
/* Renames `from` to `path`, even if it is a read-only directory. */
int entry_move_here(const char *path, const char *from);

/* Makes a change, even if the work has left the directory of `path` read-only, as tar(1) does with some archives. */
int entry_force(entry_change *change, const char *path, const char *argument);

int entry_create_parents(const char *path);

/* Makes the clients of NFS 3 notice the last change in the directory of `path`. */
void entry_announce(const char *path);

#endif
