/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/state/name_table.h"
#include "shm/atom.h"
#include "shm/state/host_table.h"
#include "shm/state/lock_queue.h"

#include <errno.h>

/* ---- addresses: chains of cells ----
 *
 * They change only while the seq of their name_row is odd, after that row was saved: so neither readers nor whoever
 * writes a snapshot looks at the cells of a chain by themselves. */

static uint32_t cells_for(uint32_t address_len)
{
	return (address_len + ADDRESS_CELL_BYTES - 1) / ADDRESS_CELL_BYTES;
}

static void free_address(struct names *n, struct undo *u, struct name_row *row)
{
	uint32_t last = row->address;

	if (!last)
		return;
	while (names_address(n, last)->next)
		last = (uint32_t)names_address(n, last)->next;
	ASSERT(n->addresses_used >= cells_for(row->address_len));
	SET_RELEASE(u, names_address(n, last)->next, (uint64_t)n->addresses_free);
	SET_RELEASE(u, n->addresses_free, row->address);
	SET_RELEASE(u, n->addresses_used, n->addresses_used - cells_for(row->address_len));
}

static uint32_t take_cell(struct names *n, struct undo *u)
{
	uint32_t cell = n->addresses_free ? n->addresses_free : n->addresses_high + 1;

	ASSERT(cell <= n->n_addresses);
	if (n->addresses_free)
		SET_RELEASE(u, n->addresses_free, (uint32_t)names_address(n, cell)->next);
	else
		SET_RELEASE(u, n->addresses_high, cell);
	SET_RELEASE(u, n->addresses_used, n->addresses_used + 1);
	return cell;
}

static void write_cell(struct undo *u, struct address_cell *cell, const void *bytes, uint32_t len, uint32_t next)
{
	uint64_t words[ADDRESS_CELL_BYTES / 8] = { 0 };

	memcpy(words, bytes, len);
	undo_save(u, cell, sizeof(*cell));
	for (unsigned i = 0; i < ARRAY_LEN(words); i++)
		atom_store_release(&cell->bytes[i], words[i]);
	atom_store_release(&cell->next, (uint64_t)next);
}

/*
 * Stores an address in a chain of cells, and returns the first. It writes from the end, so that each cell knows its
 * successor. The caller has checked that there is room.
 */
static uint32_t write_address(struct names *n, struct undo *u, const unsigned char *address, uint32_t len)
{
	uint32_t first = 0;

	for (uint32_t i = cells_for(len); i-- > 0;) {
		uint32_t at = i * ADDRESS_CELL_BYTES, cell = take_cell(n, u);

		write_cell(u, names_address(n, cell), address + at, MIN(len - at, ADDRESS_CELL_BYTES), first);
		first = cell;
	}
	return first;
}

/* ---- rows ---- */

/* Between these two, readers do not trust the row or its address. */
static void begin_change(struct undo *u, struct name_row *row)
{
	ASSERT(row->seq % 2 == 0);
	undo_save(u, row, sizeof(*row));
	atom_store_release(&row->seq, row->seq + 1);
}

static void end_change(struct name_row *row)
{
	atom_store_release(&row->seq, row->seq + 1);
}

/* Replaces what is published in row i by `to` and the address. */
static void show(struct names *n, struct undo *u, uint32_t i, const struct name_row *to, const void *address)
{
	struct name_row *row = names_published(n, i);
	uint64_t words[sizeof(*row) / 8];

	begin_change(u, row);
	free_address(n, u, row);
	atom_store_release(&row->address, write_address(n, u, address, to->address_len));
	memcpy(words, to, sizeof(words));
	for (unsigned w = 1; w < ARRAY_LEN(words); w++) /* Word 0 holds seq and address. */
		atom_store_release((undo_word *)row + w, words[w]);
	end_change(row);
}

/* Returns the part of a row that the next holder inherits. */
static struct name_row inherited(const struct name_row *row)
{
	return (struct name_row){ .reason = row->reason, .failures = row->failures };
}

/* Withdraws what row i has published if its delegation has ended. It follows every operation that may end one. */
static void withdraw_ended(struct names *n, struct undo *u, uint32_t i)
{
	struct name_row *row = names_published(n, i), left = inherited(row);

	if (row->delegation &&
	    !(tables_row(&n->table, i)->key_len && table_value(&n->table, i).delegation == row->delegation))
		show(n, u, i, &left, "");
}

/* ---- a name is a lock ---- */

enum lock_outcome name_table_acquire(struct names *n, struct undo *u, const struct lock_request *q, const void *key,
				     uint32_t len, uint32_t *ret_row)
{
	bool known = table_find(&n->table, key, len) != 0;
	enum lock_outcome outcome = lock_table_acquire(&n->table, u, q, hashed_key(key, len), ret_row);
	const struct name_row *row = names_published(n, *ret_row);

	ASSERT(known || !row->delegation); /* a publication ends with its delegation */
	/* They were left by another name that used this row. */
	if (!known && *ret_row && (row->reason || row->failures))
		show(n, u, *ret_row, &(const struct name_row){ 0 }, "");
	return outcome;
}

enum lock_outcome name_table_release(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				     const struct lock_release *release, uint32_t *ret_row)
{
	uint32_t i = table_find(&n->table, key, len);
	struct lock_release r = *release;
	enum lock_outcome outcome;

	*ret_row = 0;
	if (!i)
		return LOCK_IGNORED;
	if (names_published(n, i)->delegation == r.delegation && names_published(n, i)->token)
		r.used = MAX(r.used, (uint32_t)(names_published(n, i)->token - table_value(&n->table, i).base + 1));
	outcome = lock_table_release(&n->table, u, host, i, &r, ret_row);
	withdraw_ended(n, u, i);
	return outcome;
}

enum lock_outcome name_table_invalidate(struct names *n, struct undo *u, uint32_t row, uint16_t host)
{
	enum lock_outcome outcome = lock_table_invalidate(&n->table, u, row, host);

	withdraw_ended(n, u, row);
	return outcome;
}

/* ---- what is published ---- */

static bool stopping(const struct name_row *row)
{
	return row->state == NAME_STOPPING || row->state == NAME_STOPPING_NEXT;
}

/* Returns true if the token lies in the delegation's range, and is not below the last one published. */
static bool token_fits(const struct lock_value *v, const struct name_row *row, uint64_t token)
{
	return token_in_range(v->base, token) && token >= row->token;
}

enum lock_outcome name_table_publish(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				     const struct name_row *report, const void *address, uint32_t *ret_row)
{
	uint32_t i = table_find(&n->table, key, len), cells = cells_for(report->address_len);
	const struct name_row *row = names_published(n, i);
	struct lock_value v;

	*ret_row = i;
	if (!i)
		return LOCK_IGNORED;
	v = table_value(&n->table, i);
	if (!v.delegation || v.delegation != report->delegation || v.host != host ||
	    !token_fits(&v, row, report->token))
		return LOCK_IGNORED;
	ASSERT(!row->delegation || row->delegation == v.delegation);
	if (stopping(row))
		return LOCK_BUSY;
	if (cells > n->n_addresses - n->addresses_used + cells_for(row->address_len))
		return LOCK_FULL;
	show(n, u, i, report, address);
	return LOCK_PUBLISHED;
}

void name_table_publish_granted(struct names *n, struct undo *u, uint16_t host, const void *key, uint32_t len,
				const struct name_row *report, const void *address)
{
	struct lock_value v = table_value(&n->table, table_find(&n->table, key, len));
	struct name_row first = *report;
	uint32_t row;

	first.delegation = v.delegation;
	first.token = v.base;
	name_table_publish(n, u, host, key, len, &first, address, &row);
}

enum lock_outcome name_table_stop(struct names *n, struct undo *u, const void *key, uint32_t len, uint64_t delegation,
				  bool next, uint32_t *ret_row)
{
	uint32_t i = table_find(&n->table, key, len);
	struct name_row *row = names_published(n, i);
	struct lock_value v;

	*ret_row = i;
	if (!i)
		return LOCK_IGNORED;
	v = table_value(&n->table, i);
	if (!v.delegation || (delegation && delegation != v.delegation))
		return LOCK_IGNORED;
	ASSERT(!row->delegation || row->delegation == v.delegation);
	if (row->state == NAME_STOPPING) /* A stop for all is already in force. */
		return LOCK_PUBLISHED;
	begin_change(u, row);
	atom_store_release(&row->delegation, v.delegation);
	atom_store_release(&row->state, next ? NAME_STOPPING_NEXT : NAME_STOPPING);
	end_change(row);
	return LOCK_PUBLISHED;
}

static void note_stop(struct names *n, struct undo *u, const struct tables *locks, uint16_t host)
{
	SET(u, tables_host(&n->table, host)->last_number, tables_host(locks, host)->last_number);
}

/* Records a stop in the row's reason. Nothing is published after a stop, so the next holder inherits it. */
static void remember_stop(struct name_row *row, struct undo *u)
{
	begin_change(u, row);
	atom_store_release(&row->reason, -ESHUTDOWN);
	atom_store_release(&row->failures, 0);
	end_change(row);
}

void name_table_dismiss(struct names *n, struct undo *u, const struct tables *locks, uint32_t row)
{
	struct lock_value v = table_value(&n->table, row);

	ASSERT(names_published(n, row)->state == NAME_STOPPING);
	remember_stop(names_published(n, row), u);
	for (; v.waiting; v.waiting--) {
		uint32_t first = tables_row(&n->table, row)->queue_head;

		if (lock_queue_alive(&n->table, tables_wait(&n->table, first)))
			note_stop(n, u, locks, tables_wait(&n->table, first)->host);
		lock_queue_remove(&n->table, u, row, first, 0);
	}
	ASSERT(!tables_row(&n->table, row)->queue_head);
	table_set(&n->table, u, row, &v);
}

bool name_table_note_release(struct names *n, struct undo *u, const struct tables *locks, uint16_t host,
			     const void *key, uint32_t len)
{
	uint32_t i = table_find(&n->table, key, len);
	const struct name_row *row = names_published(n, i);

	if (i && row->state == NAME_STOPPING)
		note_stop(n, u, locks, host);
	return i && row->reason == -ESHUTDOWN;
}

/* ---- hosts ---- */

void name_table_host_changed(struct names *n, struct undo *u, const struct tables *locks, uint16_t host)
{
	const struct host_row *now = tables_host(locks, host);
	struct host_row *h = tables_host(&n->table, host);

	/*
	 * No sweep is started if no name was ever used, because a snapshot then omits this table and could not carry
	 * the sweep's progress.
	 */
	if (host_table_alive(&n->table, host) && n->table.agreed.rows_high)
		SET(u, h->sweep, 1);
	SET(u, h->incarnation, now->incarnation);
	SET(u, h->nonce, now->nonce);
	SET(u, h->down, now->down);
	SET(u, h->last_number, 0);
}
