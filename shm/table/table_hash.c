/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_hash: tables_hash(). A program may hash the tables while the agent writes them. The result is then worthless,
 * but every index is compared with its bound, and every walk ends.
 */
#include "shm/table/table_records.h"

#define SEED 0x3350414e53584150ull /* the same in every release: administrators compare the hashes of hosts */

static uint64_t hash_waits(const struct tables *t, uint64_t h, uint32_t at)
{
	uint32_t left = t->n_waits;

	for (; at && at <= t->n_waits && left; left--, at = tables_wait(t, at)->next) {
		const struct table_wait *wait = tables_wait(t, at);

		h = hash_mix(h ^ ((uint64_t)at << 24 | (uint64_t)wait->mode << 16 | wait->host));
		h = hash_mix(h ^ wait->incarnation);
		h = hash_mix(h ^ wait->delegation);
		h = hash_mix(h ^ wait->base);
	}
	return h;
}

static uint64_t hash_rows(const struct tables *t, uint64_t h)
{
	uint8_t key[KEY_PADDED];
	unsigned char bytes[ROW_BYTES];
	uint32_t rows = MIN(t->agreed.rows_high, t->n_rows);

	for (uint32_t i = 1; i <= rows; i++) {
		struct row_record r = record_of_row(t, i, key);
		struct writer w = writer_on(bytes, sizeof(bytes));

		record_put_row(&w, &r);
		h = hash_bytes(h, bytes, w.len);
		h = hash_bytes(h, key, sizeof(key));
		if (record_has_value(&r) && r.cell[VALUE_CELL] <= t->n_cells)
			h = hash_bytes(h, tables_cell(t, r.cell[VALUE_CELL]), KEY_CELL);
		if (r.key_len && r.value.delegation)
			h = hash_waits(t, hash_waits(t, h, r.queue_head), r.value.holder);
	}
	return h;
}

static uint64_t hash_free(const struct tables *t, uint64_t h)
{
	uint32_t left = t->n_cells;

	for (uint32_t i = t->agreed.cells_free; i && i <= t->n_cells && left; left--, i = (uint32_t)*tables_cell(t, i))
		h = hash_mix(h ^ i);
	left = t->n_waits;
	for (uint32_t i = t->agreed.waits_free; i && i <= t->n_waits && left; left--, i = tables_wait(t, i)->next)
		h = hash_mix(h ^ i);
	return h;
}

static uint64_t hash_table(const struct tables *t)
{
	unsigned char bytes[AGREED_BYTES];
	struct writer w = writer_on(bytes, sizeof(bytes));
	uint64_t h;

	record_put_agreed(&w, &t->agreed);
	h = hash_bytes(SEED, bytes, w.len);
	for (uint32_t i = 1; i < t->n_hosts; i++)
		if (tables_host(t, i)->incarnation) {
			w = writer_on(bytes, sizeof(bytes));
			record_put_host(&w, (uint16_t)i, tables_host(t, i));
			h = hash_bytes(h, bytes, w.len);
		}
	return hash_free(t, hash_rows(t, h));
}

static uint64_t hash_published(const struct names *n, uint64_t h)
{
	uint32_t rows = MIN(n->table.agreed.rows_high, n->table.n_rows);

	for (uint32_t i = 1; i <= rows; i++) {
		unsigned char bytes[PUBLISHED_BYTES];
		struct writer w = writer_on(bytes, sizeof(bytes));
		struct name_row row = *names_published(n, i);
		uint32_t at = row.address;

		row.address = 0;
		record_put_published(&w, &row);
		h = hash_bytes(h, bytes, w.len);
		for (uint32_t done = 0; done < row.address_len && at && at <= n->n_addresses;
		     done += ADDRESS_CELL_BYTES) {
			h = hash_bytes(h, names_address(n, at)->bytes, ADDRESS_CELL_BYTES);
			at = (uint32_t)names_address(n, at)->next;
		}
	}
	return hash_mix(h ^ n->addresses_used);
}

uint64_t tables_hash(const struct tables *t)
{
	const struct names *n = tables_names(t);
	uint64_t h = hash_table(t);

	return n->table.agreed.rows_high ? hash_published(n, hash_mix(h ^ hash_table(&n->table))) : h;
}
