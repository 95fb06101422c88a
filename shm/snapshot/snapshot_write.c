/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Writes a snapshot. Records are written in order, in steps, or early, just before their original first changes. So the
 * snapshot shows the tables at one log index. Once a record is written, a change of its original costs only the test of
 * one bit.
 *
 * A row is written with its cells, and marks its waiters and holders as its own. A row's cells change only after the
 * row itself, so a cell that changes before it was written must have been free. Waits change before their row, so they
 * are first written without an owner. The row later follows both lists as they were, through the records already
 * written.
 */
#include "shm/snapshot/snapshot.h"
#include "shm/snapshot/snapshot_names.h"
#include "shm/snapshot/snapshot_records.h"

/* ---- how large it is ---- */

static uint64_t marks_words(const struct table_extent *e)
{
	return ((uint64_t)e->rows + e->cells + e->waits + 63) / 64;
}

uint64_t snapshot_extent_room(const struct snapshot_extent *e)
{
	return align_up(e->len, 8) +
	       8 * (marks_words(&e->locks) + marks_words(&e->names) + published_marks_words(&e->published));
}

struct snapshot_extent snapshot_extent_now(const struct tables *t)
{
	const struct names *n = tables_names(t);
	struct snapshot_extent e = { .locks = table_extent(snapshot_hosts_registered(t), &t->agreed) };

	if (n->table.agreed.rows_high) {
		e.names = table_extent(e.locks.hosts, &n->table.agreed);
		e.published = published_extent(e.names.rows, n->addresses_high);
	}
	e.len = e.locks.len + e.names.len + e.published.len;
	return e;
}

static struct table_extent table_extent_max(const struct table_capacity *capacity)
{
	const struct agreed full = {
		.rows_high = capacity->rows,
		.cells_high = capacity->cells,
		.waits_high = capacity->waits,
	};

	return table_extent(HOSTS_MAX - 1, &full);
}

static struct snapshot_extent extent_max(const struct table_capacity *capacity)
{
	const struct table_capacity names = names_capacity_for(capacity->rows);
	struct snapshot_extent e = {
		.locks = table_extent_max(capacity),
		.names = table_extent_max(&names),
		.published = published_extent(names.rows, names_addresses_for(&names)),
	};

	e.len = e.locks.len + e.names.len + e.published.len;
	return e;
}

uint64_t snapshot_room_max(const struct table_capacity *capacity)
{
	struct snapshot_extent e = extent_max(capacity);

	return snapshot_extent_room(&e);
}

/* ---- records, each once ---- */

static bool written(const struct table_copy *c, uint64_t record)
{
	return c->marks[record / 64] >> record % 64 & 1;
}

static bool not_yet_written(struct table_copy *c, uint64_t record)
{
	if (written(c, record))
		return false;
	c->marks[record / 64] |= 1ull << record % 64;
	return true;
}

static uint64_t written_bit_of_row(uint32_t i)
{
	return i - 1;
}

static uint64_t written_bit_of_cell(const struct table_copy *c, uint32_t i)
{
	return (uint64_t)c->extent.rows + i - 1;
}

static uint64_t written_bit_of_wait(const struct table_copy *c, uint32_t i)
{
	return (uint64_t)c->extent.rows + c->extent.cells + i - 1;
}

static struct writer record_at(struct table_copy *c, uint64_t array_at, uint32_t i, size_t size)
{
	return writer_on(c->bytes + array_at + (uint64_t)(i - 1) * size, size);
}

static void keep_cell(struct table_copy *c, uint32_t i, const struct cell_record *cell)
{
	struct writer w = record_at(c, c->extent.cells_at, i, CELL_BYTES);

	ASSERT(i <= c->extent.cells); /* a row is written before it gets a newer cell */
	if (not_yet_written(c, written_bit_of_cell(c, i)))
		snapshot_put_cell(&w, cell);
}

static void keep_free_cell(struct table_copy *c, uint32_t i)
{
	struct cell_record cell = { .next = (uint32_t)*tables_cell(c->t, i) };

	keep_cell(c, i, &cell);
}

static void keep_value_cell(struct table_copy *c, uint32_t i, uint32_t row)
{
	struct cell_record cell = { .owner = row };

	memcpy(cell.bytes, tables_cell(c->t, i), KEY_CELL);
	keep_cell(c, i, &cell);
}

static void keep_wait(struct table_copy *c, uint32_t i)
{
	const struct table_wait *at = tables_wait(c->t, i);
	struct wait_record wait = {
		.next = at->next,
		.host = at->host,
		.mode = at->mode,
		.incarnation = at->incarnation,
		.delegation = at->delegation,
		.base = at->base,
	};
	struct writer w = record_at(c, c->extent.waits_at, i, WAIT_BYTES);

	ASSERT(i <= c->extent.waits); /* the lists are followed as they were */
	if (not_yet_written(c, written_bit_of_wait(c, i)))
		snapshot_put_wait(&w, &wait);
}

/* Writes a wait's record with `row` as its owner. Returns the next entry of the list as of the snapshot. */
static uint32_t own_wait(struct table_copy *c, uint32_t i, uint32_t row)
{
	struct snapshot_view v = { .bytes = c->bytes, .extent = c->extent };
	struct writer w = record_at(c, c->extent.waits_at, i, WAIT_BYTES);

	keep_wait(c, i);
	put_u32(&w, row);
	return snapshot_wait(&v, i).next;
}

static void keep_row(struct table_copy *c, uint32_t i)
{
	uint8_t key[KEY_PADDED];
	struct row_record r;
	struct writer w = record_at(c, c->extent.rows_at, i, ROW_BYTES);

	if (!not_yet_written(c, written_bit_of_row(i)))
		return;
	r = record_of_row(c->t, i, key);
	record_put_row(&w, &r);
	for (unsigned n = 0; n < key_cells(r.key_len); n++) {
		struct cell_record cell = { .owner = i };

		memcpy(cell.bytes, key + KEY_INLINE + n * KEY_CELL, KEY_CELL);
		keep_cell(c, r.cell[n], &cell);
	}
	if (record_has_value(&r))
		keep_value_cell(c, r.cell[VALUE_CELL], i);
	/* Without a delegation the links are those of the died list. */
	for (uint32_t at = r.value.delegation ? r.queue_head : 0; at;)
		at = own_wait(c, at, i);
	for (uint32_t at = r.value.holder; at;)
		at = own_wait(c, at, i);
}

/* ---- before a change ---- */

/* True: a record was written because of it. */
static bool table_copy_before(struct table_copy *c, const void *at)
{
	const struct tables *t = c->t;
	/* An address outside the tables gives an offset out of range. */
	uint64_t offset = (uintptr_t)at - (uintptr_t)t;
	uint64_t i;

	if (offset < t->rows_at || offset >= t->hosts_at)
		return false;
	if (offset < t->cells_at) {
		i = (offset - t->rows_at) / sizeof(struct table_row);
		if (i == 0 || i > c->extent.rows || written(c, written_bit_of_row((uint32_t)i)))
			return false;
		keep_row(c, (uint32_t)i);
	} else if (offset < t->waits_at) {
		i = (offset - t->cells_at) / KEY_CELL;
		if (i == 0 || i > c->extent.cells || written(c, written_bit_of_cell(c, (uint32_t)i)))
			return false;
		keep_free_cell(c, (uint32_t)i);
	} else {
		i = (offset - t->waits_at) / sizeof(struct table_wait);
		if (i == 0 || i > c->extent.waits || written(c, written_bit_of_wait(c, (uint32_t)i)))
			return false;
		keep_wait(c, (uint32_t)i);
	}
	return true;
}

void snapshot_copy_before(void *copy, const void *at)
{
	struct snapshot_copy *c = copy;

	if (table_copy_before(&c->locks, at) ||
	    (c->extent.names.len && (table_copy_before(&c->names, at) || published_copy_before(&c->published, at))))
		c->early++;
}

/* ---- in order ---- */

static void put_head(struct writer *w, const struct tables *t, uint32_t hosts, const struct agreed *a)
{
	put_u64(w, SNAPSHOT_MAGIC);
	put_u32(w, SNAPSHOT_FORMAT + a->level);
	put_u32(w, t->n_rows);
	put_u32(w, t->n_cells);
	put_u32(w, t->n_waits);
	put_u32(w, hosts);
	record_put_agreed(w, a);
}

static void table_copy_begin(struct table_copy *c, const struct tables *t, const struct table_extent *e,
			     unsigned char *bytes, uint64_t *marks)
{
	struct writer w = writer_on(bytes, e->rows_at);

	*c = (struct table_copy){ .t = t, .bytes = bytes, .marks = marks, .extent = *e, .hash = SNAPSHOT_MAGIC };
	memset(marks, 0, 8 * marks_words(e));
	put_head(&w, t, e->hosts, &t->agreed);
	for (uint32_t i = 1; i < t->n_hosts; i++)
		if (tables_host(t, i)->incarnation)
			record_put_host(&w, (uint16_t)i, tables_host(t, i));
	ASSERT(w.ok && w.len == e->rows_at);
	c->final = e->rows_at;
}

void snapshot_copy_begin(struct snapshot_copy *c, const struct tables *t, void *memory, uint64_t cap)
{
	const struct names *n = tables_names(t);
	struct snapshot_extent e = snapshot_extent_now(t);
	unsigned char *bytes = memory;
	uint64_t *marks = (uint64_t *)(bytes + align_up(e.len, 8));

	ASSERT(t->agreed.applied_part == 0);
	ASSERT((uintptr_t)memory % 8 == 0);
	ASSERT(cap >= snapshot_extent_room(&e));
	*c = (struct snapshot_copy){ .bytes = bytes, .extent = e, .slot = t->agreed.applied };
	table_copy_begin(&c->locks, t, &e.locks, bytes, marks);
	c->final = c->locks.final;
	if (!e.names.len)
		return;
	marks += marks_words(&e.locks);
	table_copy_begin(&c->names, &n->table, &e.names, bytes + e.locks.len, marks);
	published_copy_begin(&c->published, n, &e.published, bytes + e.locks.len + e.names.len,
			     marks + marks_words(&e.names));
}

static uint32_t index_at(uint64_t at, uint64_t array_at, size_t size)
{
	return (uint32_t)((at - array_at) / size) + 1;
}

static uint64_t table_copy_more(struct table_copy *c, uint64_t bytes)
{
	const struct table_extent *e = &c->extent;
	uint64_t until = c->final + MIN(bytes, e->len);

	for (; c->final < e->cells_at && c->final < until; c->final += ROW_BYTES)
		keep_row(c, index_at(c->final, e->rows_at, ROW_BYTES));
	/* All rows are written by now, so any cell that is still unwritten was free. */
	for (; c->final >= e->cells_at && c->final < e->waits_at && c->final < until; c->final += CELL_BYTES)
		keep_free_cell(c, index_at(c->final, e->cells_at, CELL_BYTES));
	for (; c->final >= e->waits_at && c->final < e->hash_at && c->final < until; c->final += WAIT_BYTES)
		keep_wait(c, index_at(c->final, e->waits_at, WAIT_BYTES));
	c->hash = snapshot_hash_on(c->hash, c->bytes, &c->hashed, c->final, e->hash_at);
	if (c->final == e->hash_at) {
		struct writer w = writer_on(c->bytes + e->hash_at, HASH_BYTES);

		put_u64(&w, c->hash);
		c->final = e->len;
	}
	return c->final;
}

uint64_t snapshot_copy_more(struct snapshot_copy *c, uint64_t bytes)
{
	const struct snapshot_extent *e = &c->extent;

	if (c->locks.final < e->locks.len)
		c->final = table_copy_more(&c->locks, bytes);
	else if (e->names.len && c->final == e->locks.len) /* The next part's header was written at the start. */
		c->final += c->names.final;
	else if (c->names.final < e->names.len)
		c->final = e->locks.len + table_copy_more(&c->names, bytes);
	else if (c->published.final < e->published.len)
		c->final = e->locks.len + e->names.len + published_copy_more(&c->published, bytes);
	return c->final;
}

uint64_t snapshot_write_era(const struct tables *t, uint32_t era, void *memory, uint64_t cap)
{
	const uint64_t begin = era_begin(era);
	const struct agreed a = { .applied = begin, .token_floor = begin, .delegations = begin, .era = era };
	const struct table_extent e = table_extent(0, &a);
	struct writer w = writer_on(memory, cap);
	uint64_t hashed = 0;

	put_head(&w, t, 0, &a);
	put_u64(&w, snapshot_hash_on(SNAPSHOT_MAGIC, memory, &hashed, e.hash_at, e.hash_at));
	ASSERT(w.ok && w.len == e.len);
	return w.len;
}
