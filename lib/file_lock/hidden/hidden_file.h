/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hidden_file: what the pool file, the shared lock file and the holder files have in common. They lie where other users
 * may write, so nothing here follows a link or waits for a FIFO.
 *
 * Used by: the other files of this folder.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_HIDDEN_FILE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_HIDDEN_FILE_H

#include <linux/limits.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "lib/file_lock/hidden/writers.h"

#define HIDDEN_PATH_BYTES (PATH_MAX + 64)
#define HIDDEN_WHY_BYTES 768u /* of a message, which is safe to print */

/* Opens a regular file, and renews its times daily, because sites purge old files. Returns the descriptor, -ENXIO for
 * another kind of file, or an error of open(2). */
int hidden_file_open(const char *path, int flags, struct stat *ret);

/* Reads such a file as small_file_read() does. */
ssize_t hidden_file_read(const char *path, char *ret_text, size_t cap, struct stat *ret);

/* Returns whether the name exists, as a file of any kind. */
bool hidden_file_exists(const char *path);
bool hidden_file_can_open(const char *path, int flags);

/* Creates a file that appears with its text and its permissions at once. Returns 0, -EEXIST, or another -errno. */
int hidden_file_publish(const char *path, const char *text, struct writers writers);

/* The same, but it takes the place of an existing file. */
int hidden_file_replace(const char *path, const char *text, struct writers writers);

/* Returns whether an error means that the file system or the quota is full. */
bool hidden_file_has_no_room(int rc);

/* Returns whether an error means that the file is absent or not for this user. Any other error, such as that of a
 * Lustre client after an eviction, says nothing about the file. */
bool hidden_file_is_out_of_reach(int rc);

/* Pauses and returns true if *rc may pass, for some seconds in all. After that it makes *rc -EIO, because callers would
 * take -ESTALE and others for a lost lock. `tries` begins at 0. */
bool hidden_file_retry(int *rc, unsigned *tries);

/* Completes a refusal with ": " and a shell's command, whose last argument is the file. Returns -EHOSTDOWN. */
int hidden_file_advise(char why[HIDDEN_WHY_BYTES], const char *command, const char *path);

#endif
