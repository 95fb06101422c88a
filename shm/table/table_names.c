/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/table/table_names.h"
#include "shm/table/table_look.h"
#include "shm/table/table_slots.h"

/*
 * Copies the address from the row's chain of cells. The chain may be torn or stale, so the caller checks the row's seq
 * afterwards.
 */
static bool copy_address(const struct names *n, const struct name_row *row, char ret[ADDRESS_MAX + 1])
{
	uint64_t cell = row->address;
	uint32_t len = row->address_len;

	if (len > ADDRESS_MAX)
		return false;
	for (uint32_t at = 0; at < len; at += ADDRESS_CELL_BYTES) {
		uint64_t words[ADDRESS_CELL_BYTES / 8];

		if (cell == 0 || cell > n->n_addresses)
			return false;
		for (unsigned w = 0; w < ARRAY_LEN(words); w++)
			words[w] = atom_load_acquire(&names_address(n, (uint32_t)cell)->bytes[w]);
		memcpy(ret + at, words, MIN(len - at, ADDRESS_CELL_BYTES));
		cell = atom_load_acquire(&names_address(n, (uint32_t)cell)->next);
	}
	ret[len] = '\0';
	return true;
}

/*
 * Copies what row i has published, or blanks it if that is not of the delegation in seen->value. Returns false if the
 * row changed meanwhile.
 */
static inline bool copy_published(const struct names *n, uint32_t i, struct name_seen *seen, bool with_address)
{
	const struct name_row *row = names_published(n, i);
	undo_word *to = (undo_word *)&seen->row;
	uint32_t seq = atom_load_acquire(&row->seq);

	if (seq & 1)
		return false;
#pragma GCC unroll 8
	for (unsigned w = 0; w < sizeof(*row) / 8; w++)
		/* pairs with show() in name_table.c */
		atom_store_relaxed(&to[w], atom_load_acquire((const undo_word *)row + w));
	if (seen->row.delegation != seen->value.delegation)
		seen->row = (struct name_row){ .seq = seq, .reason = seen->row.reason, .failures = seen->row.failures };
	if (with_address && !copy_address(n, &seen->row, seen->address))
		return false;
	return atom_load_acquire(&row->seq) == seq;
}

struct name_look {
	struct key_words key;
	const struct names *names;
	struct name_seen *seen;
	bool with_address;
};

static inline enum look look_at_name(const struct tables *t, uint64_t slot, void *with)
{
	const struct table_row *row = tables_row(t, slot_row(slot));
	const struct name_look *k = with;

	row_prefetch(row);
	__builtin_prefetch(names_published(k->names, slot_row(slot)));
	uint32_t seq = atom_load_acquire(&row->seq);
	if (!row_has_key(t, row, &k->key))
		return LOOK_NOTHING;
	row_copy_value(row, seq, &k->seen->value);
	return copy_published(k->names, slot_row(slot), k->seen, k->with_address) && atom_load_acquire(&row->seq) == seq
		       ? LOOK_FOUND
		       : LOOK_AGAIN;
}

int name_table_read(const struct names *n, const void *key, uint32_t len, struct name_seen *ret, bool with_address)
{
	struct name_look k;

	if (!key_words_init(&k.key, key, len))
		return 0;
	k.names = n;
	k.seen = ret;
	k.with_address = with_address;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		uint64_t state;
		int rc = look_begins(&n->table, &state);

		if (rc == -ENETUNREACH)
			return rc;
		if (rc < 0)
			continue;

		enum look found = slots_look(&n->table, k.key.hash, look_at_name, &k);

		if (found != LOOK_AGAIN && look_holds(&n->table, state))
			return found == LOOK_FOUND && ret->value.delegation;
	}
	return -EAGAIN;
}

static enum look look_at_row(const struct names *n, uint32_t i, void *ret_key, uint32_t *ret_len, struct name_seen *ret)
{
	const struct table_row *row = tables_row(&n->table, i);
	uint32_t seq = atom_load_acquire(&row->seq), len = atom_load_acquire(&row->key_len);

	if (len == 0)
		return LOOK_NOTHING;
	if (len > KEY_MAX)
		return LOOK_AGAIN;
	row_copy_key(&n->table, row, len, ret_key);
	row_copy_value(row, seq, &ret->value);
	*ret_len = len;
	return copy_published(n, i, ret, true) && atom_load_acquire(&row->seq) == seq ? LOOK_FOUND : LOOK_AGAIN;
}

int name_table_read_row(const struct names *n, uint32_t i, void *ret_key, uint32_t *ret_len, struct name_seen *ret)
{
	if (i == 0 || i > n->table.n_rows)
		return 0;
	for (unsigned tries = 0; tries < READ_TRIES; tries++, atom_pause()) {
		uint64_t state;
		int rc = look_begins(&n->table, &state);

		if (rc == -ENETUNREACH)
			return rc;
		if (rc < 0)
			continue;

		enum look found = look_at_row(n, i, ret_key, ret_len, ret);

		if (found != LOOK_AGAIN && look_holds(&n->table, state))
			return found == LOOK_FOUND && ret->value.delegation;
	}
	return -EAGAIN;
}
