/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hidden_file: what the pool file, the shared lock file and the holder files have in common. They lie where other users
 * may write, so nothing here follows a link or waits for a FIFO.
 *
 * Used by: tree.c, pool_file.c and range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_HIDDEN_FILE_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_HIDDEN_FILE_H

#include <linux/limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/types.h>

#define HIDDEN_PATH_BYTES (PATH_MAX + 64)
#define HIDDEN_WHY_BYTES 768u /* of a message, which is safe to print */

/* Opens a regular file, and renews its times daily, because sites purge old files. Returns the descriptor, -ENXIO for
 * another kind of file, or an error of open(2). */
int hidden_file_open(const char *path, int flags, struct stat *ret);

/* Reads such a file as small_file_read() does. */
ssize_t hidden_file_read(const char *path, char *ret_text, size_t cap, struct stat *ret);

/* Creates a file that appears with its text and its permissions at once. If `directory` describes the file's directory,
 * exactly those who may write there can open it. Otherwise all can read it. Returns 0, -EEXIST, or another -errno. */
int hidden_file_publish(const char *path, const char *text, const struct stat *directory);

/* Gives such permissions to an open file of this user. */
void hidden_file_admit_writers(int fd, const char *path, const struct stat *directory);

/* Returns whether an error means that the file is absent or not for this user. Any other error, such as that of a
 * Lustre client after an eviction, says nothing about the file. */
bool hidden_file_is_out_of_reach(int rc);

/* Pauses and returns true if *rc may pass, for some seconds in all. After that it makes *rc -EIO, because callers would
 * take -ESTALE and others for a lost lock. `tries` begins at 0. */
bool hidden_file_retry(int *rc, unsigned *tries);

/* Appends ": " and a shell's command that removes the file. */
void hidden_file_advise_removal(char why[HIDDEN_WHY_BYTES], const char *path);

#endif
