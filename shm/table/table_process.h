/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_process: the fast path of paxshm_lookup(): from a name to the process behind it. Like table_gate.h for locks,
 * it finds only short keys that are the first with their tag in their own bucket, unless the tables are being rolled
 * back. For the rest, and for names behind which no program runs, use name_table_read().
 *
 * Inline, without a branch that depends on the key. What is published is loaded by the slot alone, at the same time as
 * the row; whether the slot named the right row is checked afterwards.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_PROCESS_H
#define PAXSHM_SHM_TABLE_TABLE_PROCESS_H

#include "shm/table/table_rows.h"
#include "shm/table/table_slots.h"

struct name_process {
	uint64_t incarnation, start, token;
	uint32_t host, pid, mailbox;
};

/* For a key of 1 to KEY_SHORT bytes. true: *ret was the process behind this name at one instant. */
static inline __attribute__((always_inline)) bool table_process_lookup(const struct names *n, const void *key,
								       uint32_t len, struct name_process *ret)
{
	const struct tables *t = &n->table;
	uint64_t state = tables_state(t), first, second;

	if (unlikely(!tables_steady(state)))
		return false;
	key_short_words(key, len, &first, &second);
	const uint64_t *at = slots_first(t, key_short_hash(first, second, len));

	if (unlikely(!at))
		return false;
	uint64_t slot = atom_load_acquire(at); /* The agent wrote it, so its row is in range. */
	const struct table_row *row = tables_row(t, slot_row(slot));
	const struct name_row *is = names_published(n, slot_row(slot));
	uint32_t seq = atom_load_acquire(&row->seq), published = atom_load_acquire(&is->seq);
	const struct lock_value *value = (const struct lock_value *)row->value[seq & 1];
	uint64_t delegation = atom_load_acquire(&value->delegation); /* pairs with row_show(), as the next two do */

	ret->incarnation = atom_load_acquire(&value->incarnation);
	ret->host = atom_load_acquire(&value->host);
	ret->start = atom_load_acquire(&is->start);
	ret->token = atom_load_acquire(&is->token);
	ret->pid = atom_load_acquire(&is->pid);
	ret->mailbox = atom_load_acquire(&is->mailbox);
	uint64_t then = atom_load_acquire(&is->delegation);
	uint8_t now = atom_load_acquire(&is->state);
	/* A row's key is padded with zeros, so two words and the length identify a short key. */
	if (unlikely(atom_load_acquire(&row->key[0]) != first || atom_load_acquire(&row->key[1]) != second ||
		     atom_load_acquire(&row->key_len) != len))
		return false;
	if (unlikely(delegation != then || !delegation || !ret->pid || now == NAME_WAITING || published & 1))
		return false;
	/* If both seqs and the state are unchanged, all that was read is consistent. */
	return !unlikely(atom_load_acquire(&row->seq) != seq || atom_load_acquire(&is->seq) != published ||
			 tables_state(t) != state);
}

#endif
