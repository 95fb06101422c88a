/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store: the directory .paxshm-once beside an output, which has the stamps of files and the saved copies. A user who
 * cannot write it has a second one, .paxshm-once.UID. An entry is named after its output, with a suffix.
 *
 * The holders of other outputs use the same store at the same time. In all functions, `file` is the output's resolved
 * path.
 */
#ifndef PAXSHM_LIB_ONCE_STORE_H
#define PAXSHM_LIB_ONCE_STORE_H

#include "lib/once/entry.h"
#include "lib/once/stamp.h"

/* Returns whether a store exists. It renews what an NFS client knows of them, so an attempt calls it first. */
bool store_exists(const char *file);

/* Returns whether a store that this user can write has the entry, and stores its path. */
bool store_find(const char *file, const char *suffix, char ret[ENTRY_PATH_BYTES]);

/* Creates the entry by a call of `create`, and stores its path. It creates the store, too. Returns 0 or -errno. */
int store_put(const char *file, const char *suffix, entry_change *create, const char *argument,
	      char ret[ENTRY_PATH_BYTES]);

/* Stores the hidden path beside the output that takes the place of an entry. It is for another user's directory, which
 * cannot be moved to another parent. Returns `ret`. */
const char *store_beside(const char *file, const char *suffix, char ret[ENTRY_PATH_BYTES]);

/* Gives a hidden directory of this user the mode and the group of its parent, whatever the umask is. */
void store_follow_parent(const char *store);

/* Removes each store that has no entries. */
void store_tidy(const char *file);

/* Replaces a file with one that has this text, and that all can read. It is a change for store_put(). */
int store_write_text(const char *path, const char *text);

/* Returns the stamp of an output that is no directory. `attributes` are from lstat(2). */
struct once_stamp store_read_stamp(const char *file, const struct stat *attributes);
/* Sets or erases that stamp. It will not count for an output that is older than `modified`. Returns 0 or -errno. */
int store_write_stamp(const char *file, struct once_stamp stamp, time_t modified);

#endif
