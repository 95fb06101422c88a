/* SPDX-License-Identifier: Apache-2.0 */
/*
 * say: what did not work, on standard error, in one line that also tells what to do.
 *
 * Used by: the files of this directory.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_SAY_H
#define PAXSHM_TOOLS_PAXCLUSTER_SAY_H

/* "paxcluster: WHAT: the error in words". Both answer rc, a negative errno. */
__attribute__((format(printf, 2, 3))) int say(int rc, const char *format, ...);

/* The same of a file or a directory that could not be made or written. */
int say_unwritten(int rc, const char *path);

#endif
