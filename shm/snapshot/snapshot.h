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
 * Making, verifying and installing one are each done in bites, as large as the caller says, so that
 * nobody is held up by tables of any size.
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

/* The same of what is published of names. */
struct published_extent {
	uint32_t rows, addresses;
	uint64_t rows_at, addresses_at, hash_at, len;
};

/* One part behind the other. */
struct snapshot_extent {
	struct table_extent locks, names;  /* names.len 0: there never was a name … */
	struct published_extent published; /* … and this is empty, too */
	uint64_t len;
};

/* A table of a snapshot: `bytes` hold all that extent says (opening it has seen to that). */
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

/* The memory in which a snapshot can be made: its bytes, and behind them a mark for each record. */
uint64_t snapshot_extent_room(const struct snapshot_extent *e);
uint64_t snapshot_room_max(const struct table_capacity *capacity); /* of the largest with these capacities */

/* ---- making one (snapshot_write.c) ----
 *
 * The tables as they are when it begins, however they go on: each record is written down before
 * its row, cell or wait first changes. Every change of them goes through undo.h and is announced by
 * undo->before = snapshot_copy_before, undo->before_context = the copy; nothing else may change them.
 * It begins between two slots, with nothing to undo. Whoever gives it up takes `before` away; no more
 * is needed. */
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
/* Goes on by about `bytes` (a record more, at most): answers how many from the start are final; all
 * extent.len of them when it is done. */
uint64_t snapshot_copy_more(struct snapshot_copy *c, uint64_t bytes);
/* `at` is about to change; whatever has no record is passed over. */
void snapshot_copy_before(void *copy, const void *at);

/* The empty tables with which this era begins, for tables like t; answers the length. */
uint64_t snapshot_write_era(const struct tables *t, uint32_t era, void *memory, uint64_t cap);

/* ---- looking at one that a peer sent (snapshot_verify.c) ---- */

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
	bool names;        /* `table` is theirs */
	struct table_check table;
	struct published_check published;
};

/* The bytes must stay as they are until it is done. */
void snapshot_check_begin(struct snapshot_check *c, const struct tables *t, const void *bytes, uint64_t len);
/* Looks at about so many records more (a queue more, at most). True: done, and `wrong` is the verdict. It refuses
 * another version, other capacities than t has, a wrong length or hash, a snapshot from the midst of a slot, an index
 * out of range, a list that does not end, and an element with two owners or none. Whatever passes may be installed. It
 * does not notice a key that stands in two rows. */
bool snapshot_check_more(struct snapshot_check *c, uint32_t records);

/* ---- putting a verified one in place of the agreed part (snapshot_install.c) ----
 *
 * The host's own view of itself is kept for host rows and zeroed in lock values. `ready` falls to 0 when it begins
 * and stays so: nothing of the tables may be used until it is done and the caller raises it; `agreed` is
 * switched last. Not undone: whoever dies in the middle installs the same bytes again from the start, or
 * empties the tables. */
struct snapshot_install {
	struct tables *locks, *t; /* the names' table comes first */
	struct snapshot_parts parts;
	struct snapshot_view view; /* of t */
	uint32_t old_rows;         /* that may be in use beyond the new ones */
	unsigned stage;
	uint32_t at;
};

void snapshot_install_begin(struct snapshot_install *i, struct tables *t, const void *bytes, uint64_t len);
/* So many records or buckets more. True: done. */
bool snapshot_install_more(struct snapshot_install *i, uint32_t records);

#endif
