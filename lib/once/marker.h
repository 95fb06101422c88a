/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marker: the file that says that a directory is a finished output, and has its stamp. It lies inside the directory,
 * and so shares its fate. Only a link to a directory that the user cannot write gets one beside it.
 */
#ifndef PAXSHM_LIB_ONCE_MARKER_H
#define PAXSHM_LIB_ONCE_MARKER_H

#include "lib/once/entry.h"
#include "lib/once/stamp.h"

/* Stores the path of the marker in a directory, and returns `ret`. */
const char *marker_inside(const char *directory, char ret[ENTRY_PATH_BYTES]);

/* Checks a directory with these attributes, which the caller has named `given`. Returns 0, an error of stat(2), or
 * -EISDIR if it has no marker or has lost all its visible entries. */
int marker_check(const char *directory, const char *given, const struct stat *attributes);

struct once_stamp marker_read_stamp(const char *directory);

/* These mark a directory, or the target of a link, as finished. They return 0 or an error of open(2). */
int marker_write(const char *directory, struct once_stamp stamp);
int marker_write_for_link(const char *link);

#endif
