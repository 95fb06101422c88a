/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_file: the files `journal.NUMBER` of a pool, in a directory that all hosts share. Numbers rise, and only the
 * process that has created a file writes to it, because a frozen writer may continue at any time.
 *
 * Functions return 0 or -errno.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_JOURNAL_FILE_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_JOURNAL_FILE_H

#include <limits.h>

#include "tools/paxshmd/disk/journal_format.h"

const char *journal_file_path(const char *directory, uint64_t journal, char ret[PATH_MAX]);

/* Creates a journal with its first batch, and syncs it. Returns its descriptor or -errno. */
int journal_file_create(const char *directory, const struct journal_batch *first);

/* Appends a batch and syncs it. After a failure, nothing more may be appended. */
int journal_file_append(int fd, const struct journal_batch *b);

/* Reads the whole journal, with everything that any host has synced. The caller frees *ret_bytes. */
int journal_file_read(const char *directory, uint64_t journal, void **ret_bytes, size_t *ret_len);

uint64_t journal_file_latest(const char *directory,
			     uint64_t below); /* the highest journal number below `below`, or 0 */
void journal_file_remove_earlier(const char *directory, uint64_t journal);

/* The file `reserve` keeps some space free, so that a full quota does not stop a pool at once. */
void journal_file_reserve_space(const char *directory);
/* Removes the reserve if `error` is a lack of space. Returns true if it has done so; the caller should then try
 * again. */
bool journal_file_free_space(const char *directory, int error);

/* Marks the journal and the reserve as used now, because sites purge old files. An idle pool writes neither. */
void journal_file_refresh(const char *directory, uint64_t journal);

#endif
