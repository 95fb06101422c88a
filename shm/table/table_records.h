/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_records: the replicated part of the counters, a host, a row and a name, as bytes of a fixed size. tables_hash()
 * hashes these bytes and a snapshot carries them, so they are the same in every release.
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_RECORDS_H
#define PAXSHM_SHM_TABLE_TABLE_RECORDS_H

#include "shm/table/table.h"

#define AGREED_BYTES (6 * 8 + 4 + 12 * 4)
#define HOST_BYTES (2 + 3 * 8 + 4 + 1)
#define ROW_BYTES (7 * 4 + KEY_INLINE + 3 * 8 + 2 + 1 + 1 + 2 * 2 + 4)
#define PUBLISHED_BYTES (4 * 8 + 6 * 4 + 2 + 1 + 1)

#define KEY_PADDED (KEY_INLINE + KEY_CELLS * KEY_CELL)

struct row_record {
	uint32_t key_len; /* 0: free */
	uint32_t next;    /* in the free list; a row in use has none */
	uint32_t queue_head, queue_tail;
	uint32_t cell[KEY_CELLS];
	uint8_t key[KEY_INLINE]; /* what follows stands in the cells */
	struct lock_value value;
};

/* Returns the replicated part of a row, and writes its whole key, padded with zeros, to ret_key. */
struct row_record record_of_row(const struct tables *t, uint32_t row, uint8_t ret_key[KEY_PADDED]);

/* Whether the last cell of the row is a value. */
static inline bool record_has_value(const struct row_record *r)
{
	return r->key_len && r->key_len <= VALUE_KEY_MAX && r->cell[VALUE_CELL];
}

void record_put_agreed(struct writer *w, const struct agreed *a);
void record_put_host(struct writer *w, uint16_t host, const struct host_row *h);
void record_put_row(struct writer *w, const struct row_record *r);
void record_put_published(struct writer *w, const struct name_row *row);

#endif
