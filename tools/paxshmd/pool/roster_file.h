/* SPDX-License-Identifier: Apache-2.0 */
/*
 * roster_file: the roster in a private directory that all hosts share, as `roster.GENERATION`.
 *
 * No file is ever changed. A writer links a complete file to the name of the next generation, which fails if another
 * writer was first: a compare-and-swap. link(2) is atomic on NFS and Lustre, whereas flock(2) may be missing there, or
 * exclude only the processes of one host.
 *
 * Errors are explained in why[CONFIG_WHY], with what to do about them.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_ROSTER_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_ROSTER_FILE_H

#include "lib/job/pool_directory.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/pool/roster.h"

#define ROSTER_DATA_PREFIX "data."
#define ROSTER_DIRECTORY_MAX (CONFIG_PATH - sizeof("/state.0123456789abcdef")) /* bytes of the directory's path */
#define ROSTER_KEPT 32u                                                        /* generations */

/*
 * Reads the latest generation. Returns 0, or:
 *
 *   -ENOENT                 there is no roster
 *   -EPERM                  other users own it, can write there, or can read a directory with files but no roster
 *   -EBADMSG                the file is damaged; -EPROTONOSUPPORT: it is of a later version
 *   another -errno          the file system failed
 *
 * After an error, only ret->generation is valid: it is that of the faulty file, or 0.
 */
int roster_file_read(const char *directory, struct roster *ret, char *why);

/* Reads the latest generation before `generation` that is not damaged. False: there is none. */
bool roster_file_read_earlier(const char *directory, uint64_t generation, struct roster *ret);

/* Stores `next` as the generation after `before`, and sets next->generation. Removes old generations, and the state
 * directories of servers that `next` does not list. If space is short, it removes all generations below `before`.
 * Returns 0, -EEXIST if `before` is no longer the latest, or another -errno. */
int roster_file_write(const char *directory, const struct roster *before, struct roster *next, char *why);

/* Asks the owner of the voter that `r` names to end, if its priority is lower. 0 or -errno. */
int roster_file_request(const char *directory, const struct roster *r, unsigned priority);

/* Revokes other users' read access to the directory and the rosters. */
void roster_file_make_private(const char *directory);

/* These give the directories that a server's `state` names: the first that of a server of 0.3.0, the second that of the
 * journal and the owner file. */
void roster_file_state_path(const char *directory, uint64_t state, char ret[CONFIG_PATH]);
void roster_file_data_path(const char *directory, uint64_t state, char ret[CONFIG_PATH]);

#endif
