/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_slots: leads from a key to its row. A slot of the key's bucket names the row, and this host's gate for its
 * lock: so the cache lines of both are loaded at the same time. The tags of a bucket are seven bits of each row's hash.
 * One comparison of a word finds the matching slot, without a loop whose end no branch predictor can guess.
 *
 * The slot names the gate whichever host has the lock, until another lock needs that gate: programs of this host may
 * wait there.
 *
 * If the bucket is full, the row takes a slot of a later one; `reach` in the tags says how far away the furthest of
 * those is. There are more slots than rows, so there is always a free one. A row never changes its slot. A slot is
 * written before its tag, and keeps the tag when it is freed. So a reader that finds no matching tag and slot knows
 * that the key was absent at one instant, and a reader of a row knows by its seq whether it was the key's row all the
 * time.
 */
#ifndef PAXSHM_SHM_TABLE_TABLE_SLOTS_H
#define PAXSHM_SHM_TABLE_TABLE_SLOTS_H

#include "shm/atom.h"
#include "shm/table/table.h"

static inline uint64_t slot_word(uint32_t gate, uint32_t row)
{
	return (uint64_t)gate << 32 | row;
}
static inline uint32_t slot_row(uint64_t slot)
{
	return (uint32_t)slot;
}
static inline uint32_t slot_gate(uint64_t slot)
{
	return (uint32_t)(slot >> 32);
}

/*
 * Returns a key's home bucket. The lower half of the hash, which is mixed best, is scaled to the number of buckets, so
 * that need not be a power of two.
 */
static inline uint32_t bucket_home(const struct tables *t, uint64_t hash)
{
	return (uint32_t)((uint64_t)(uint32_t)hash * t->n_buckets >> 32);
}

static inline uint32_t bucket_after(const struct tables *t, uint32_t bucket)
{
	return bucket + 1 < t->n_buckets ? bucket + 1 : 0;
}

/* ---- tags ---- */

#define TAGS_REACH (8 * BUCKET_SLOTS) /* the bit position of the reach in `tags` */
#define REACH_ALL 255u                /* means this far or further; random keys never come near it */

static inline uint64_t tags_reach(uint64_t tags)
{
	return tags >> TAGS_REACH;
}
static inline uint64_t hash_tag(uint64_t hash)
{
	return hash >> 57;
}

/*
 * Returns a mask with bit 8n + 7 set for each slot n whose tag matches the hash. Tags have 7 bits, so in each byte 0x80
 * minus the XOR of the two tags keeps bit 7 only if they are equal, and never borrows from the next byte.
 */
static inline uint64_t tags_fitting(uint64_t tags, uint64_t hash)
{
	const uint64_t ones = 0x01010101010101;

	return ((ones << 7) - (tags ^ hash_tag(hash) * ones)) & ones << 7;
}

/* Returns the first matching slot. Its bit 8n + 7, plus 1, is the slot's byte offset in the bucket. */
static inline const uint64_t *tags_first(const struct table_bucket *b, uint64_t fitting)
{
	return (const uint64_t *)((const char *)b + __builtin_ctzll(fitting) + 1);
}
static_assert(offsetof(struct table_bucket, slot) == 8, "tags_first()");

/* The first slot of its own bucket that may lead to a key of this hash; NULL: none. */
static inline __attribute__((always_inline)) const uint64_t *slots_first(const struct tables *t, uint64_t hash)
{
	const struct table_bucket *b = tables_buckets(t) + bucket_home(t, hash);
	uint64_t fitting = tags_fitting(atom_load_acquire(&b->tags), hash); /* pairs with slot_take() */

	return unlikely(!fitting) ? NULL : tags_first(b, fitting);
}

/* ---- looking ---- */

enum look { LOOK_AGAIN, LOOK_FOUND, LOOK_NOTHING };

/* Examines the row of one slot for a lookup. It returns LOOK_NOTHING if the row has another key. */
typedef enum look row_look(const struct tables *t, uint64_t slot, void *with);

/*
 * Calls `at` for each slot that may lead to a key of this hash, until one matches. It is always inlined, so that `at`
 * is inlined too.
 */
static inline __attribute__((always_inline)) enum look slots_look(const struct tables *t, uint64_t hash, row_look *at,
								  void *with)
{
	const struct table_bucket *buckets = tables_buckets(t), *b = buckets + bucket_home(t, hash);
	/* pairs with slot_take(), as all loads here do */
	uint64_t tags = atom_load_acquire(&b->tags), reach = tags_reach(tags);

	for (uint32_t distance = 0;; tags = atom_load_acquire(&b->tags)) {
		for (uint64_t fitting = tags_fitting(tags, hash); fitting; fitting &= fitting - 1) {
			uint64_t slot = atom_load_acquire(tags_first(b, fitting));

			if (!slot)
				continue;
			if (slot_row(slot) - 1 >= t->n_rows)
				return LOOK_AGAIN;
			enum look look = at(t, slot, with);
			if (look != LOOK_NOTHING)
				return look;
		}
		if (distance >= reach || ++distance >= t->n_buckets)
			return LOOK_NOTHING;
		if (reach == REACH_ALL)
			reach = t->n_buckets;
		b = buckets + bucket_after(t, (uint32_t)(b - buckets));
	}
}

#endif
