/* SPDX-License-Identifier: Apache-2.0 */
/*
 * saved: the outputs that wait in the store (store.h). These entries exist for an output NAME:
 *
 *	NAME.old             the finished output, during its rebuild
 *	NAME.partial-1, -2   the outputs of unfinished attempts: the latest one, and the largest before it
 *	NAME.kept-N          the files of them that nothing has replaced. Only the user deletes these.
 *
 * The suffix -stamp names the file with the stamp of such an entry. All functions need the output's lock, and `file` is
 * its resolved path. Those that return an int return 0 or -errno.
 */
#ifndef PAXSHM_LIB_ONCE_SAVED_H
#define PAXSHM_LIB_ONCE_SAVED_H

#include "lib/once/entry.h"
#include "lib/once/stamp.h"

/* Moves partial output away, and stores its new path. Empty output is deleted, and the path is then "". If the attempt
 * is `resumable` with a stamp, saved_resume_partial() finds the output again. */
int saved_add_partial(const char *file, struct once_stamp resumable, char ret[ENTRY_PATH_BYTES]);
/* Moves the latest partial output back, if it is resumable with this stamp. */
void saved_resume_partial(const char *file, struct once_stamp stamp);

/* Moves a finished output away, and stores its new path. An empty marker is deleted, and the path is then "". */
int saved_add_old(const char *file, struct once_stamp stamp, char ret[ENTRY_PATH_BYTES]);
/* Stores the path of the old output that an unfinished rebuild has left, or "". */
void saved_find_old(const char *file, char ret[ENTRY_PATH_BYTES]);
/* Moves the old output back, with its stamp. Neither the output nor a record may exist. */
int saved_restore_old(const char *file, const char *old);

/* Follows a success. It deletes each saved file that the output replaces, and prints where the others are. */
void saved_prune(const char *file, const char *old);

#endif
