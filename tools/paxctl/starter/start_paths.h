/* SPDX-License-Identifier: Apache-2.0 */
/*
 * start_paths: the working directory and the output file of a program under a name. They are kept as paths and resolved
 * for each start, so a start finds a directory that was replaced, a link that was changed and a log that was rotated.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_START_PATHS_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_START_PATHS_H

/* Both paths are absolute. A path is NULL if none is known; each start then inherits the guard's directory or
 * output. */
struct start_paths {
	char *directory, *output;
};

/* Returns `path` as an absolute path, which the caller frees. A NULL `path` means the working directory. On failure it
 * returns NULL and sets errno. */
char *start_paths_absolute(const char *path);

/* Changes to `directory` and records the paths. Both arguments are relative to the present working directory, and may
 * be NULL. `output` names the file that is already open as standard output. Returns 0, or the -errno of chdir(). */
int start_paths_init(struct start_paths *p, const char *directory, const char *output);
void start_paths_release(struct start_paths *p);

/* Changes to the directory, and opens the output file as standard output and error. Returns 0, or the -errno of
 * chdir(). If the file cannot be opened, the old one stays. Errors are printed. */
int start_paths_resolve(const struct start_paths *p);

#endif
