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

/* Cuts a journal to its first `size` bytes and a torn batch, and syncs that. It needs no space. */
int journal_file_tear(const char *directory, uint64_t journal, uint64_t size);

/* Reads the whole journal, with everything that any host has synced. The caller frees *ret_bytes. */
int journal_file_read(const char *directory, uint64_t journal, void **ret_bytes, size_t *ret_len);

uint64_t journal_file_latest(const char *directory,
			     uint64_t below); /* the highest journal number below `below`, or 0 */
void journal_file_remove_earlier(const char *directory, uint64_t journal);

/* Two reserves keep some space free. One lets the voter continue under a full quota, and the other lets the next one
 * start. */
void journal_file_reserve_space(const char *directory);
/* Removes the running voter's reserve if `error` is a lack of space, and for a new voter both. Returns whether the
 * caller should try again. */
bool journal_file_free_space(const char *directory, int error, bool is_new_voter);

/* Marks the journal and the reserves as used now, because sites purge old files. An idle pool writes none. */
void journal_file_refresh(const char *directory, uint64_t journal);

#endif
