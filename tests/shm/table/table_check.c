/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/shm/table/table_check.h"
#include "shm/state/level.h"
#include "shm/table/table_rows.h"
#include "shm/table/table_slots.h"

/* The number of indices in a set, and the sum of their hashes. Two sets with the same checksum are equal, but for odds
 * of 2^-64. This shows without marks that the used and the free indices together are 1 .. high, each once. */
struct checksum {
	uint64_t n, sum;
};

static void checksum_add(struct checksum *c, uint32_t i)
{
	c->n++;
	c->sum += hash_mix(i);
}

static bool checksum_complete(const struct checksum *c, uint32_t high)
{
	struct checksum all = { 0 };

	for (uint32_t i = 1; i <= high; i++)
		checksum_add(&all, i);
	return c->n == all.n && c->sum == all.sum;
}

static const char *check_row(const struct tables *t, uint32_t i, struct checksum *cells)
{
	const struct table_row *row = tables_row(t, i);

	if (row->key_len == 0 || row->key_len > KEY_MAX)
		return "a row in a slot has no key";
	for (uint32_t c = 0; c < KEY_CELLS; c++) {
		bool needed = c < key_cells(row->key_len) || (c == VALUE_CELL && row->cell[c]);

		if (needed != (row->cell[c] != 0) || row->cell[c] > t->agreed.cells_high)
			return "a row's cells do not fit its key";
		if (needed)
			checksum_add(cells, row->cell[c]);
	}
	const struct value_cell *value = table_value_cell(t, i);

	return value && (value->len == 0 || value->len > VALUE_MAX) ? "a value of a wrong length" : NULL;
}

/* Returns whether another row has the same key. A lookup would never find the second one. */
static bool key_comes_again(const struct tables *t, uint32_t i)
{
	unsigned char key[KEY_MAX];
	uint32_t len = table_key(t, i, key);

	return table_find(t, key, len) != i;
}

static bool has_its_hash(const struct tables *t, uint32_t i)
{
	unsigned char key[KEY_MAX];
	uint32_t len = table_key(t, i, key);

	return tables_row(t, i)->hash == (uint32_t)key_hash(key, len);
}

static const char *check_slots(const struct tables *t, struct checksum *rows, struct checksum *cells)
{
	for (uint32_t b = 0; b < t->n_buckets; b++) {
		for (uint32_t s = 0; s < BUCKET_SLOTS; s++) {
			uint64_t slot = tables_buckets(t)[b].slot[s];
			uint32_t i = slot_row(slot);

			if (!slot)
				continue;
			if (i == 0 || i > t->agreed.rows_high || rows->n >= t->agreed.rows_used)
				return "a slot leads astray";
			const char *wrong = check_row(t, i, cells);
			if (wrong)
				return wrong;
			checksum_add(rows, i);
		}
	}
	return rows->n == t->agreed.rows_used ? NULL : "the slots do not lead to all rows in use";
}

static const char *check_keys(const struct tables *t)
{
	uint32_t in_use = 0;

	for (uint32_t i = 1; i <= t->agreed.rows_high; i++) {
		if (tables_row(t, i)->key_len == 0)
			continue;
		in_use++;
		if (key_comes_again(t, i))
			return "a key stands in the table twice, or is not found";
		if (!has_its_hash(t, i))
			return "a row has a wrong hash";
	}
	return in_use == t->agreed.rows_used ? NULL : "the number of rows in use is wrong";
}

static const char *check_free_rows(const struct tables *t, struct checksum *rows)
{
	for (uint32_t i = t->agreed.rows_free; i; i = tables_row(t, i)->next) {
		if (i > t->agreed.rows_high || rows->n >= t->agreed.rows_high)
			return "the free list of rows leads astray";
		if (tables_row(t, i)->key_len)
			return "a free row has a key";
		checksum_add(rows, i);
	}
	return checksum_complete(rows, t->agreed.rows_high) ? NULL : "rows are lost or in use twice";
}

static const char *check_free_cells(const struct tables *t, struct checksum *cells)
{
	if (cells->n != t->agreed.cells_used)
		return "the number of cells in use is wrong";
	for (uint32_t i = t->agreed.cells_free; i; i = (uint32_t)*tables_cell(t, i)) {
		if (i > t->agreed.cells_high || cells->n >= t->agreed.cells_high)
			return "the free list of cells leads astray";
		checksum_add(cells, i);
	}
	return checksum_complete(cells, t->agreed.cells_high) ? NULL : "cells are lost or in use twice";
}

/* The set of hosts that were seen in one row's lists. */
struct seen {
	uint64_t hosts[HOSTS_MAX / 64];
};

static bool seen_again(struct seen *seen, uint16_t host)
{
	uint64_t *word = &seen->hosts[host / 64 % ARRAY_LEN(seen->hosts)], bit = 1ull << host % 64;
	bool again = *word & bit;

	*word |= bit;
	return again;
}

static const char *check_queue(const struct tables *t, const struct table_row *row, uint32_t waiting,
			       struct checksum *waits, struct seen *seen)
{
	uint32_t n = 0, last = 0;

	for (uint32_t i = row->queue_head; i; last = i, i = tables_wait(t, i)->next) {
		if (i > t->agreed.waits_high || waits->n >= t->agreed.waits_used)
			return "a queue leads astray";
		if (tables_wait(t, i)->delegation)
			return "who waits has a delegation";
		if (seen_again(seen, tables_wait(t, i)->host))
			return "a host stands twice in a row";
		checksum_add(waits, i);
		n++;
	}
	if (last != row->queue_tail)
		return "a queue's tail is not its last entry";
	return n == waiting ? NULL : "a queue has another length than its row says";
}

/* Checks a semaphore's permits. Unlike with a lock, a host may hold several, and wait for more. */
static const char *check_permits(const struct tables *t, const struct lock_value *v)
{
	struct permit_set set = { 0 };

	for (uint32_t i = v->holder; i; i = tables_wait(t, i)->next) {
		const struct table_wait *w = tables_wait(t, i);

		if (permit_number(w->base) >= v->limit || !permit_set_add(&set, w->base))
			return "a permit above the limit, or two with one number";
		if (w->next && tables_wait(t, w->next)->delegation >= w->delegation)
			return "permits are not in the order of their delegations";
	}
	return NULL;
}

static const char *check_holders(const struct tables *t, const struct lock_value *v, struct checksum *waits,
				 struct seen *seen)
{
	uint32_t n = 0;

	for (uint32_t i = v->holder; i; i = tables_wait(t, i)->next) {
		if (i > t->agreed.waits_high || waits->n >= t->agreed.waits_used)
			return "a list of holders leads astray";
		if (!tables_wait(t, i)->delegation || tables_wait(t, i)->delegation > v->delegation ||
		    tables_wait(t, i)->mode != v->mode)
			return "a holder has not what its row says";
		if (tables_wait(t, i)->base >= v->base)
			return "a holder's tokens are still to be given";
		if (!lock_value_limit(v) && seen_again(seen, tables_wait(t, i)->host))
			return "a host stands twice in a row";
		checksum_add(waits, i);
		n++;
	}
	if (n != v->holders)
		return "a list of holders has another length than its row says";
	if ((v->mode == LOCK_MODE_PR) != (n != 0) || (n && v->host))
		return "a lock is shared by nobody, or beside an owner";
	return lock_value_limit(v) ? check_permits(t, v) : NULL;
}

static bool on_died_list(const struct tables *t, uint32_t row)
{
	struct lock_value value = table_value(t, row);
	bool may_be_listed = value.flags & LOCK_DIED || t->agreed.level >= LEVEL_WITNESS;

	return value.delegation == 0 && may_be_listed && !table_value_cell(t, row);
}

static const char *check_queues(const struct tables *t, struct checksum *waits)
{
	uint32_t died = 0;

	for (uint32_t i = 1; i <= t->agreed.rows_high; i++) {
		const struct table_row *row = tables_row(t, i);
		struct lock_value value = table_value(t, i);
		struct seen seen = { 0 };
		const char *wrong = NULL;

		if (row->key_len == 0)
			continue;
		if (!on_died_list(t, i))
			wrong = check_queue(t, row, value.waiting, waits, &seen);
		else if (value.waiting)
			wrong = "a lock without a delegation has a queue";
		else
			died++;
		if (!wrong)
			wrong = check_holders(t, &value, waits, &seen);
		if (wrong)
			return wrong;
	}
	return died == t->agreed.died_count ? NULL : "the number of died rows is wrong";
}

static const char *check_free_waits(const struct tables *t, struct checksum *waits)
{
	if (waits->n != t->agreed.waits_used)
		return "the number of waits in use is wrong";
	for (uint32_t i = t->agreed.waits_free; i; i = tables_wait(t, i)->next) {
		if (i > t->agreed.waits_high || waits->n >= t->agreed.waits_high)
			return "the free list of waits leads astray";
		checksum_add(waits, i);
	}
	return checksum_complete(waits, t->agreed.waits_high) ? NULL : "waits are lost or in use twice";
}

static const char *check_died(const struct tables *t)
{
	uint32_t n = 0, older = 0;

	for (uint32_t i = t->agreed.died_head; i; older = i, i = tables_row(t, i)->died_younger, n++) {
		if (i > t->agreed.rows_high || n >= t->agreed.died_count)
			return "the died list leads astray";
		if (tables_row(t, i)->key_len == 0 || !on_died_list(t, i))
			return "a row in the died list has not died";
		if (tables_row(t, i)->died_older != older)
			return "the died list does not lead back";
	}
	if (older != t->agreed.died_tail)
		return "the died list's tail is not its last row";
	return n == t->agreed.died_count ? NULL : "the died list has another length than it should";
}

/* ---- what is published of names ---- */

static const char *check_address(const struct names *n, const struct name_row *row, struct checksum *cells)
{
	uint64_t at = row->address;

	for (uint32_t len = 0; len < row->address_len; len += ADDRESS_CELL_BYTES) {
		if (!at || at > n->addresses_high)
			return "an address leads astray";
		checksum_add(cells, (uint32_t)at);
		at = names_address(n, (uint32_t)at)->next;
	}
	return at ? "an address does not end where it should" : NULL;
}

/* Checks that a name's published data belongs to its current delegation. */
static const char *check_published_row(const struct names *n, uint32_t i)
{
	const struct name_row *row = names_published(n, i);

	if (row->seq & 1)
		return "a name that is still being written";
	if (!row->delegation)
		return row->state || row->token || row->pid || row->address_len ? "a name without a holder shows one"
										: NULL;
	if (!tables_row(&n->table, i)->key_len || table_value(&n->table, i).delegation != row->delegation)
		return "a name shows a former holder";
	return row->state ? NULL : "a name in no state";
}

static const char *check_published(const struct names *n)
{
	struct checksum cells = { 0 };
	const char *wrong = NULL;

	for (uint32_t i = 1; i <= n->table.agreed.rows_high && !wrong; i++) {
		wrong = check_published_row(n, i);
		if (!wrong)
			wrong = check_address(n, names_published(n, i), &cells);
	}
	if (wrong)
		return wrong;
	if (cells.n != n->addresses_used)
		return "the number of addresses in use is wrong";
	for (uint64_t i = n->addresses_free; i; i = names_address(n, (uint32_t)i)->next) {
		if (i > n->addresses_high || cells.n >= n->addresses_high)
			return "the free list of addresses leads astray";
		checksum_add(&cells, (uint32_t)i);
	}
	return checksum_complete(&cells, n->addresses_high) ? NULL : "addresses are lost or in use twice";
}

static const char *check_names(const struct names *n)
{
	const char *wrong = table_check(&n->table);

	return wrong ? wrong : check_published(n);
}

const char *table_check(const struct tables *t)
{
	const struct agreed *a = &t->agreed;
	struct checksum rows = { 0 }, cells = { 0 }, waits = { 0 };
	const char *wrong;

	if (a->rows_high > t->n_rows || a->cells_high > t->n_cells || a->waits_high > t->n_waits)
		return "a high-water mark is above the capacity";
	wrong = check_slots(t, &rows, &cells);
	if (!wrong)
		wrong = check_keys(t);
	if (!wrong)
		wrong = check_free_rows(t, &rows);
	if (!wrong)
		wrong = check_free_cells(t, &cells);
	if (!wrong)
		wrong = check_queues(t, &waits);
	if (!wrong)
		wrong = check_free_waits(t, &waits);
	if (!wrong)
		wrong = check_died(t);
	if (!wrong && t->segment.names_at)
		wrong = check_names(tables_names(t));
	return wrong;
}
