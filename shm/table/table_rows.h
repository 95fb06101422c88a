/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_rows: reads the words of a row, for the writer and for readers. For table*.c only.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_ROWS_H
#define PAXSHM_SHM_TABLE_TABLE_ROWS_H

#include "shm/atom.h"
#include "shm/table/table.h"

#define KEY_INLINE_WORDS (KEY_INLINE / 8)
#define KEY_CELL_WORDS (KEY_CELL / 8)
#define KEY_WORDS (KEY_INLINE_WORDS + KEY_CELLS * KEY_CELL_WORDS)

static_assert(KEY_WORDS * 8 >= KEY_MAX, "the longest key has room");

/* ---- a key as words: padded with zeros, so that equal keys are equal words ---- */

struct key_words {
	uint64_t hash;
	uint32_t len;
	uint64_t words[KEY_WORDS];
};

static inline bool key_words_init(struct key_words *k, const void *key, uint32_t len)
{
	if (len == 0 || len > KEY_MAX)
		return false;
	const unsigned char *at = key;
	uint64_t *word = k->words, h;

	k->len = len;
	if (len <= KEY_SHORT) {
		key_short_words(key, len, &k->words[0], &k->words[1]);
		k->hash = key_short_hash(k->words[0], k->words[1], len);
		return true;
	}
	/*
	 * This computes key_hash() and copies the words in one pass. The stores are atomic only to keep the compiler
	 * from making them a block copy, which is slow for short keys. The words beyond the key are not cleared:
	 * nothing compares them, and clearing would take half the time of a lookup.
	 */
	h = hash_begin(0, len);
	for (; len >= 8; at += 8, len -= 8) {
		uint64_t next = word_at(at);

		atom_store_relaxed(word++, next);
		h = hash_mix(h ^ next);
	}
	if (len) {
		*word = word_of_tail(at, len);
		h = hash_tail(h, *word, len);
	}
	k->hash = h;
	return true;
}

/* ---- rows, for both sides ---- */

static_assert(offsetof(struct tables, recoveries) % 8 == 0 &&
		      offsetof(struct tables, ready) == offsetof(struct tables, recoveries) + 4,
	      "whoever reads looks at both at once");

/* `recoveries` and, in the upper half, `ready`. */
static inline uint64_t tables_state(const struct tables *t)
{
	return atom_load_acquire((const uint64_t *)&t->recoveries);
}

/* Returns true if no rollback is under way, and no snapshot is being installed. */
static inline bool tables_steady(uint64_t state)
{
	return !((uint32_t)state & 1) && (uint32_t)(state >> 32);
}

/* Returns word i of the row's key, or 0 if a torn row names a cell that is out of range. */
static inline uint64_t row_key_word(const struct tables *t, const struct table_row *row, uint32_t i)
{
	uint32_t cell;

	if (i < KEY_INLINE_WORDS)
		return atom_load_acquire(&row->key[i]);
	i -= KEY_INLINE_WORDS;
	cell = atom_load_acquire(&row->cell[i / KEY_CELL_WORDS]);
	return cell <= t->n_cells ? atom_load_acquire(tables_cell(t, cell) + i % KEY_CELL_WORDS) : 0;
}

/*
 * Prefetches all cache lines of a row, so that they arrive in parallel. It is always inlined, because the compiler
 * drops calls of a function that only prefetches.
 */
static inline __attribute__((always_inline)) void row_prefetch(const struct table_row *row)
{
	for (size_t at = 0; at < sizeof(*row) + 63; at += 64)
		__builtin_prefetch((const char *)row + MIN(at, sizeof(*row) - 1));
}

static inline bool row_has_key(const struct tables *t, const struct table_row *row, const struct key_words *k)
{
	if (atom_load_acquire(&row->key_len) != k->len)
		return false;
	for (uint32_t i = 0; i < (k->len + 7) / 8; i++)
		/* key_words_init() wrote as many; the analyser cannot count so far.
		 * NOLINTNEXTLINE(clang-analyzer-core.*) */
		if (row_key_word(t, row, i) != k->words[i])
			return false;
	return true;
}

typedef uint64_t __attribute__((may_alias)) value_word;

/* Copies the value word by word. Wider loads that follow word-sized stores would stall until those stores complete. */
static inline void row_copy_value(const struct table_row *row, uint32_t seq, struct lock_value *ret)
{
	value_word *to = (value_word *)ret;

#pragma GCC unroll 8
	for (uint32_t i = 0; i < LOCK_VALUE_WORDS; i++)
		atom_store_relaxed(&to[i], atom_load_acquire(&row->value[seq & 1][i])); /* pairs with row_show */
}

static inline void value_copy(struct lock_value *to, const struct lock_value *from)
{
#pragma GCC unroll 8
	for (uint32_t i = 0; i < LOCK_VALUE_WORDS; i++)
		atom_store_relaxed((value_word *)to + i, atom_load_relaxed((const value_word *)from + i));
}

/* Copies the first `len` bytes of a row's key, reading whole words. */
static inline void row_copy_key(const struct tables *t, const struct table_row *row, uint32_t len, void *ret_key)
{
	uint64_t words[KEY_WORDS];

	for (uint32_t i = 0; i < (len + 7) / 8; i++)
		words[i] = row_key_word(t, row, i);
	memcpy(ret_key, words, len);
}

#endif
