/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_gate: the fast path of paxshm_holder(): from a key to the word of its lock's gate on this host. It finds short
 * keys that are the first with their tag in their own bucket, unless the tables are being rolled back: nearly all. For
 * the rest use table_read_gate().
 *
 * It is inline and has no branch that depends on the key. The gate's word is loaded from the slot alone, at the same
 * time as the row; whether the slot named the right row is checked afterwards.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_GATE_H
#define PAXSHM_SHM_TABLE_TABLE_GATE_H

#include "shm/table/table_rows.h"
#include "shm/table/table_slots.h"

/* For a key of 1 to KEY_SHORT bytes. true: *ret_word was the word of *ret_gate while that served this key's lock, or
 * the gate serves no lock and nobody owns it. */
static inline __attribute__((always_inline)) bool table_gate_now(const struct tables *t, const struct gate *gates,
								 const void *key, uint32_t len, uint32_t *ret_gate,
								 uint64_t *ret_word)
{
	uint64_t state = tables_state(t), first, second;

	if (unlikely(!tables_steady(state)))
		return false;
	key_short_words(key, len, &first, &second);
	const uint64_t *at = slots_first(t, key_short_hash(first, second, len));

	if (unlikely(!at))
		return false;
	uint64_t slot = atom_load_acquire(at); /* The agent wrote it, so its row and gate are in range. */
	const struct table_row *row = tables_row(t, slot_row(slot));
	/* seq is read before the gate's word, because the row changes when a gate returns to its lock. */
	uint32_t seq = atom_load_acquire(&row->seq);

	*ret_gate = slot_gate(slot);
	*ret_word = atom_load_acquire(&gates[slot_gate(slot)].word);
	/* A row's key is padded with zeros, so two words and the length identify a short key. */
	if (unlikely(atom_load_acquire(&row->key[0]) != first || atom_load_acquire(&row->key[1]) != second ||
		     atom_load_acquire(&row->key_len) != len))
		return false;
	/* If slot, seq and state are unchanged, all that was read is consistent. */
	return !unlikely(atom_load_acquire(at) != slot || atom_load_acquire(&row->seq) != seq ||
			 tables_state(t) != state);
}

#endif
