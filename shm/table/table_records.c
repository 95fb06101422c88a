/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/table/table_records.h"
#include "shm/atom.h"

static_assert(LOCK_VALUE_AGREED == 3 * 8 + 2 + 1 + 1 + 2 * 2 + 4, "the row record has every agreed field");
static_assert(sizeof(struct agreed) == 6 * 8 + 4 + 12 * 4 + 4, "every field is written (and one spare)");
static_assert(sizeof(struct name_row) == PUBLISHED_BYTES + 4, "every field is written, but for seq");

struct row_record record_of_row(const struct tables *t, uint32_t i, uint8_t ret_key[KEY_PADDED])
{
	const struct table_row *row = tables_row(t, i);
	struct row_record r = { .key_len = atom_load_relaxed(&row->key_len) };

	memset(ret_key, 0, KEY_PADDED);
	if (!r.key_len) {
		r.next = atom_load_relaxed(&row->next);
		return r;
	}
	r.key_len = table_key(t, i, ret_key);
	r.queue_head = row->queue_head;
	r.queue_tail = row->queue_tail;
	for (unsigned c = 0; c < key_cells(r.key_len); c++)
		r.cell[c] = row->cell[c];
	r.cell[VALUE_CELL] = row->cell[VALUE_CELL];
	memcpy(r.key, ret_key, KEY_INLINE);
	r.value = table_value(t, i);
	return r;
}

void record_put_agreed(struct writer *w, const struct agreed *a)
{
	put_u64(w, a->applied);
	put_u64(w, a->applied_part);
	put_u64(w, a->history);
	put_u64(w, a->token_floor);
	put_u64(w, a->delegations);
	put_u64(w, a->leads);
	put_u16(w, (uint16_t)a->era);
	put_u16(w, a->unconfirmed_loss);
	put_u32(w, a->rows_high);
	put_u32(w, a->rows_free);
	put_u32(w, a->rows_used);
	put_u32(w, a->cells_high);
	put_u32(w, a->cells_free);
	put_u32(w, a->cells_used);
	put_u32(w, a->waits_high);
	put_u32(w, a->waits_free);
	put_u32(w, a->waits_used);
	put_u32(w, a->died_head);
	put_u32(w, a->died_tail);
	put_u32(w, a->died_count);
}

void record_put_host(struct writer *w, uint16_t host, const struct host_row *h)
{
	put_u16(w, host);
	put_u64(w, h->incarnation);
	put_u64(w, h->nonce);
	put_u64(w, h->last_number);
	put_u32(w, h->sweep);
	put_u8(w, (uint8_t)h->down);
}

void record_put_row(struct writer *w, const struct row_record *r)
{
	put_u32(w, r->key_len);
	put_u32(w, r->next);
	put_u32(w, r->queue_head);
	put_u32(w, r->queue_tail);
	for (unsigned i = 0; i < KEY_CELLS; i++)
		put_u32(w, r->cell[i]);
	put_bytes(w, r->key, KEY_INLINE);
	put_u64(w, r->value.delegation);
	put_u64(w, r->value.incarnation);
	put_u64(w, r->value.base);
	put_u16(w, r->value.host);
	put_u8(w, r->value.mode);
	put_u8(w, r->value.flags);
	put_u16(w, r->value.waiting);
	put_u16(w, r->value.holders);
	put_u32(w, r->value.holder);
}

void record_put_published(struct writer *w, const struct name_row *row)
{
	put_u64(w, row->delegation);
	put_u64(w, row->token);
	put_u64(w, row->start);
	put_u64(w, row->opened);
	put_u32(w, row->pid);
	put_u32(w, row->uid);
	put_u32(w, row->mailbox);
	put_u32(w, (uint32_t)row->reason);
	put_u32(w, row->retry_ms);
	put_u32(w, row->address);
	put_u16(w, row->address_len);
	put_u8(w, row->state);
	put_u8(w, row->failures);
}
