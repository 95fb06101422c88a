/* SPDX-License-Identifier: Apache-2.0 */
/*
 * say: prints an error on standard error, in one line that also tells what to do.
 *
 * Used by: the files of this directory.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_SAY_H
#define PAXSHM_TOOLS_PAXCLUSTER_SAY_H

/* Prints "paxcluster: WHAT: " and the text of `rc`, a negative errno. Both functions return rc. */
__attribute__((format(printf, 2, 3))) int say(int rc, const char *format, ...);

/* Prints that a file or directory could not be created or written, with a remedy. */
int say_unwritten(int rc, const char *path);

#endif
