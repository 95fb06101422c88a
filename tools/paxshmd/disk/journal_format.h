/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_format: the bytes of a pool's journal. It has a head and batches; a batch has a checksum and records.
 * docs/dev/protocol.md describes them.
 *
 * A writer syncs each batch before it begins the next. So only the last one can be torn, and a valid batch behind a
 * damaged one proves that the file is corrupt.
 *
 * Pure.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_DISK_JOURNAL_FORMAT_H
#define PAXSHM_TOOLS_PAXSHMD_DISK_JOURNAL_FORMAT_H

#include "lib/base/base.h"

#define JOURNAL_VERSION 1u
#define JOURNAL_RELEASE_BYTES 40u
#define JOURNAL_OVERHEAD 256u /* the heads of a file, a batch and a few records */

enum journal_kind {
	JOURNAL_ERA = 1,  /* first: empty tables. slot: the era; ballot: the history, or 0. Later: higher tokens */
	JOURNAL_SNAPSHOT, /* bytes: a snapshot (shm/snapshot); ballot: the promised ballot */
	JOURNAL_SLOT,     /* slot, ballot, value_kind, bytes: a chosen entry of the log */
	JOURNAL_LEASES,   /* bytes: what is left of the leases of silent hosts. It replaces all earlier such records */
};

struct journal_record {
	uint32_t kind, value_kind;
	uint64_t slot, ballot, len;
	const void *bytes; /* 8-aligned */
};

/* ---- writing ---- */

struct journal_batch {
	struct writer w;  /* writes to 8-aligned memory; `w.ok` turns false if that is too small */
	uint64_t journal; /* the file's number */
	uint64_t offset;  /* of `w` in the file. A batch at 0 begins with the file's head */
};

void journal_batch_begin(struct journal_batch *b);
/* Adds a record, and returns the address of its bytes in the batch, or NULL if there is no room. If record->bytes is
 * NULL, the caller fills them in. */
void *journal_batch_add(struct journal_batch *b, const struct journal_record *record);
bool journal_batch_is_empty(const struct journal_batch *b);
/* Completes the batch with its head and checksum. `level` is the protocol level that a reader needs. */
void journal_batch_end(struct journal_batch *b, uint32_t level);

/* ---- reading ---- */

struct journal_reader {
	struct reader batches, records;      /* what is left of the file, and of the current batch */
	uint32_t level;                      /* the highest of all batches */
	bool is_torn;                        /* further bytes follow the last valid batch */
	char release[JOURNAL_RELEASE_BYTES]; /* of the writer */
};

/* Checks all batches, and leaves out a torn last one. `bytes` are 8-aligned. Returns 0, -EBADMSG if the journal is
 * damaged, or -EPROTONOSUPPORT if it is of a later version; then only `release` is set. */
int journal_reader_begin(struct journal_reader *ret, uint64_t journal, const void *bytes, size_t len);

/* Returns 1 with the next record, which points into the journal; 0 at the end; or -EBADMSG. */
int journal_reader_next(struct journal_reader *r, struct journal_record *ret);

#endif
