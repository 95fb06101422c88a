/* SPDX-License-Identifier: Apache-2.0 */
/*
 * holder_record: the contents of a shared lock file, which say who held each file last (docs/dev/protocol.md). Files
 * share records, and any colleague can write them. So a record never grants a lock: it only causes a refresh, a report
 * or a refusal.
 *
 * Used by: lock_file.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_HOLDER_RECORD_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_HOLDER_RECORD_H

#include <stdint.h>

enum { RECORD_EXCLUSIVE = 1, RECORD_HEEDS_HOLDER_FILES = 2 };

struct holder_record {
	uint64_t file, service;
	uint64_t stamp; /* new whenever the record is written */
	uint32_t user, flags;
};

struct holder_records {
	bool is_ours;            /* false: the contents are of another program or version, and must stay as they are */
	bool needs_holder_files; /* some holder has had no byte-range locks */
	struct holder_record record;
};

/* All return 0 or -errno. The first reads the header and the record that `file` shares with other files. */
int holder_record_read(int fd, uint64_t file, struct holder_records *ret);
int holder_record_write(int fd, const struct holder_record *record);
int holder_record_demand_holder_files(int fd);

#endif
