/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot: the agreed part of the tables as one run of bytes, for a host that fell out of the log.
 *
 * Bytes: magic, format, capacities, `struct agreed`, host rows that ever registered, then
 * rows, cells and waits up to their high-water marks (snapshot_records.h), without any host's own view (owners, names,
 * links); at the end a hash of all before. Free lists are part of it: two hosts at one index have the
 * same rows at the same places.
 *
 * Where a name was ever taken, the table of names follows in the same form, and then what is published beside its rows
 * (snapshot_names.h).
 *
 * Making, verifying and installing one are each done in steps of a size that the caller chooses, so that large tables
 * do not block the agent.
 *
 *   tables --copy, while they go on changing--> bytes --check--> good --install--> other tables
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_SNAPSHOT_SNAPSHOT_H
#define PAXSHM_SHM_SNAPSHOT_SNAPSHOT_H

#include "shm/table/table.h"

/* Where each array of a table begins, with these counts. */
struct table_extent {
	uint32_t hosts, rows, cells, waits;
	uint64_t hosts_at, rows_at, cells_at, waits_at, hash_at, len;
};

/* The same for the published data of names. */
struct published_extent {
	uint32_t rows, addresses;
	uint64_t rows_at, addresses_at, hash_at, len;
};

/* The sizes of a snapshot's parts, which follow each other in this order. */
struct snapshot_extent {
	struct table_extent locks, names;  /* names.len is 0 if no name was ever used */
	struct published_extent published; /* empty if names.len is 0 */
	uint64_t len;
};

/* One table within a snapshot. snapshot_open() has checked that `bytes` covers the whole extent. */
struct snapshot_view {
	const unsigned char *bytes;
	struct agreed agreed;
	struct table_extent extent;
};

struct published_view {
	const unsigned char *bytes;
	uint32_t used; /* addresses in use */
	struct published_extent extent;
};

struct snapshot_parts {
	struct snapshot_view locks, names; /* names.bytes NULL: there are none, and all else of them is 0 */
	struct published_view published;
};

struct snapshot_extent snapshot_extent_now(const struct tables *t);

/* Returns the memory needed to write a snapshot: its bytes, followed by one bit for each record. */
uint64_t snapshot_extent_room(const struct snapshot_extent *e);
uint64_t snapshot_room_max(const struct table_capacity *capacity); /* for the largest possible snapshot */

/*
 * ---- writing a snapshot (snapshot_write.c) ----
 *
 * The snapshot shows the tables as they were when it began, although they keep changing: each record is written before
 * its row, cell or wait first changes. For that, the caller sets undo->before to snapshot_copy_before and
 * undo->before_context to the copy, and makes every change through undo.h. A snapshot begins between two slots, with an
 * empty undo log. To abandon it, the caller only clears `before`.
 */
struct table_copy {
	const struct tables *t;
	unsigned char *bytes;
	uint64_t *marks; /* a bit each row, cell and wait: its record is written */
	struct table_extent extent;
	uint64_t final; /* bytes from the start that change no more */
	uint64_t hash, hashed;
};

struct published_copy {
	const struct names *names;
	unsigned char *bytes;
	uint64_t *marks; /* a bit each row and address cell */
	struct published_extent extent;
	uint64_t final, hash, hashed;
};

struct snapshot_copy {
	unsigned char *bytes;
	struct snapshot_extent extent;
	uint64_t slot;
	uint64_t final; /* bytes from the start that change no more */
	uint64_t early; /* records that were written because their original was about to change */
	struct table_copy locks, names;
	struct published_copy published;
};

/* `memory`: 8-aligned, with the room for snapshot_extent_now(). */
void snapshot_copy_begin(struct snapshot_copy *c, const struct tables *t, void *memory, uint64_t cap);
/*
 * Writes about `bytes` more bytes, and at most one record beyond that. Returns how many bytes from the start are final,
 * which is extent.len when the snapshot is complete.
 */
uint64_t snapshot_copy_more(struct snapshot_copy *c, uint64_t bytes);
/* Writes the record that contains `at`, which is about to change. Addresses outside the records are ignored. */
void snapshot_copy_before(void *copy, const void *at);

/* The empty tables with which this era begins, for tables like t; answers the length. */
uint64_t snapshot_write_era(const struct tables *t, uint32_t era, void *memory, uint64_t cap);

/* ---- verifying a snapshot from a peer (snapshot_verify.c) ---- */

struct table_check { /* of a table */
	const struct tables *t;
	struct snapshot_view view;
	unsigned stage;
	uint64_t done, hash;
	uint32_t at, before;
	uint64_t used, cells, waits, died;
};

struct published_check {
	unsigned stage;
	uint64_t done, hash;
	uint32_t at;
	uint64_t used;
};

struct snapshot_check {
	const struct tables *t;
	struct snapshot_parts parts;
	const char *wrong; /* NULL: nothing so far */
	bool names;        /* `table` is checking the names' table */
	struct table_check table;
	struct published_check published;
};

/* Returns how many cells the lock table of the snapshot's writer had, or 0 if the snapshot is too short. */
uint32_t snapshot_cells(const void *bytes, uint64_t len);

/* The bytes must stay as they are until it is done. */
void snapshot_check_begin(struct snapshot_check *c, const struct tables *t, const void *bytes, uint64_t len);
/*
 * Checks about `records` more records, and at most one queue beyond that. Returns true when it has finished; c->wrong
 * is then the verdict. It refuses another version, other capacities than t has, a wrong length or hash, a snapshot from
 * the midst of a slot, an index out of range, a list that does not end, and an element with two owners or none.
 * Whatever passes may be installed. It does not notice a key that stands in two rows.
 */
bool snapshot_check_more(struct snapshot_check *c, uint32_t records);

/*
 * ---- installing a verified snapshot (snapshot_install.c) ----
 *
 * The local fields of host rows are kept, and those of lock values are zeroed. `ready` becomes 0 at the start, and the
 * tables must not be used until the installation is complete and the caller sets it again. `agreed` is replaced last.
 * There is no undo: if the agent dies midway, the next one installs the same bytes from the start, or empties the
 * tables.
 */
struct snapshot_install {
	struct tables *locks, *t; /* t: the table being installed; the names' table comes first */
	struct snapshot_parts parts;
	struct snapshot_view view; /* of t */
	uint32_t old_rows;         /* the previous high-water mark; rows beyond the snapshot's must be freed */
	bool is_unused;            /* no row was ever inserted and no installation was interrupted */
	unsigned stage;
	uint32_t at;
};

void snapshot_install_begin(struct snapshot_install *i, struct tables *t, const void *bytes, uint64_t len);
/* Installs up to `records` more records or buckets. Returns true when the installation is complete. */
bool snapshot_install_more(struct snapshot_install *i, uint32_t records);

#endif
