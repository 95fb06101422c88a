/* SPDX-License-Identifier: Apache-2.0 */
/*
 * path: which file a path means, and whether that file exists, on a file system that other hosts change.
 *
 * Used by: the keys of files, lib/once, and whoever waits for a file of another host.
 */
#ifndef PAXSHM_LIB_FILE_PATH_H
#define PAXSHM_LIB_FILE_PATH_H

#include <linux/limits.h>
#include <sys/stat.h>

/* Makes `path` absolute, without symbolic links, "." and "..". A component that does not exist is taken as it is
 * written. Returns 0, or an error, after which `ret` is undefined: -EINVAL (an empty path), -ENAMETOOLONG, -ELOOP,
 * -ENOTDIR, -EACCES, and others of readlink(2) and getcwd(3). */
int path_resolve(const char *path, char ret[PATH_MAX]);

/* The same for an absolute path, which is copied as it is if it can name no file that this user reaches. Returns 0, or
 * an error of the file system that may pass. */
int path_resolve_if_possible(const char *path, char ret[PATH_MAX]);

/* As path_resolve(), but it bypasses the NFS client's cache of present and absent names. This costs a round trip for
 * each directory of the path. Later calls, such as open(2), see what this one saw. */
int path_resolve_now(const char *path, char ret[PATH_MAX]);

/* As path_resolve_now(), but it stops with -ENOENT at the first component that does not exist. */
int path_resolve_existing(const char *path, char ret[PATH_MAX]);

/* Makes an NFS client forget what is outdated of a resolved path: its lookups in each directory below the root, and the
 * attributes of the file. `path` is changed during the call. */
void path_refresh(char *path);

/* Returns 1 with the attributes, 0 if the file is absent, or an error of fstatat(2), whose `flags` it takes. The client
 * asks its server about a file that it believes to exist, but trusts a cached absence. */
int path_still_exists(const char *path, int flags, struct stat *ret);

/* Returns 1 if the file exists, 0 if it does not, or an error of path_resolve_now(). */
int path_exists_now(const char *path);

#endif
