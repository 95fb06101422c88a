/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_records: the bytes of a snapshot - how large each record is, where each array begins, and
 * every record as a structure.
 *
 * The records have fixed sizes, so that verify finds each by its index without memory of its own.
 * Cells and waits name the row that owns them, which no table keeps: with it verify sees in one
 * pass that nothing is owned twice. A free list that ends after as many steps as there are free
 * elements has visited each of them once.
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_SNAPSHOT_SNAPSHOT_RECORDS_H
#define PAXSHM_SHM_SNAPSHOT_SNAPSHOT_RECORDS_H

#include "shm/state/level.h"
#include "shm/snapshot/snapshot.h"
#include "shm/table/table_records.h"

#define SNAPSHOT_FORMAT 10u                  /* with the level of the tables added, if that is above LEVEL_NAMES */
#define SNAPSHOT_MAGIC 0x3350414e53584150ull /* "PAXSNAP3" read as a little-endian word */

#define HEAD_BYTES (8 + 4 + 4 * 4)
#define CELL_BYTES (2 * 4 + KEY_CELL)
#define WAIT_BYTES (2 * 4 + 2 + 1 + 3 * 8)
#define HASH_BYTES 8
/*
 * The hash is computed in pieces of this size, each seeded with the hash so far, so that the work can be done in steps.
 */
#define HASH_PIECE 4096u

struct cell_record {
	uint32_t owner; /* 0: free */
	uint32_t next;
	uint8_t bytes[KEY_CELL];
};

struct wait_record {    /* a waiter, or a holder if it has a delegation */
	uint32_t owner; /* 0: free */
	uint32_t next;
	uint16_t host;
	uint8_t mode;
	uint64_t incarnation, delegation, base;
};

struct host_record {
	uint16_t host;
	uint64_t incarnation, nonce, last_number;
	uint32_t sweep;
	uint8_t down;
};

struct table_extent table_extent(uint32_t hosts, const struct agreed *a);

void snapshot_put_cell(struct writer *w, const struct cell_record *c);
void snapshot_put_wait(struct writer *w, const struct wait_record *wait);

uint32_t snapshot_hosts_registered(const struct tables *t);

/* Opens the table with which the bytes begin, as far as its head says where everything is: NULL, or what is wrong.
 * After it the records below may be asked for: hosts 0 .. hosts-1, the others 1 .. high. What they say is not
 * checked yet. */
const char *snapshot_open(const struct tables *t, const void *bytes, uint64_t len, struct snapshot_view *ret);
/* Like snapshot_open(), for all parts of a snapshot, which must have exactly `len` bytes (snapshot_names.c). */
const char *snapshot_open_parts(const struct tables *t, const void *bytes, uint64_t len, struct snapshot_parts *ret);

struct host_record snapshot_host(const struct snapshot_view *v, uint32_t i);
struct row_record snapshot_row(const struct snapshot_view *v, uint32_t i);
struct cell_record snapshot_cell(const struct snapshot_view *v, uint32_t i);
struct wait_record snapshot_wait(const struct snapshot_view *v, uint32_t i);

/* Copies the key of a row, including its padding. The row's cells must be in range. */
void snapshot_key(const struct snapshot_view *v, const struct row_record *r, uint8_t ret[KEY_PADDED]);

/*
 * Continues the hash from *from towards `to` in whole pieces, and advances *from. The last, shorter piece is hashed
 * when `to` equals `hash_at`, the end of the data.
 */
uint64_t snapshot_hash_on(uint64_t hash, const unsigned char *bytes, uint64_t *from, uint64_t to, uint64_t hash_at);
uint64_t snapshot_hash_found(const struct snapshot_view *v);

#endif
