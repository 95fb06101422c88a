/* SPDX-License-Identifier: Apache-2.0 */
/*
 * token: how every fencing token is computed. The cluster reserves a range of a key's tokens with each delegation. The
 * host counts through that range without asking again.
 *
 *   delegation   its range from `base` on          who counts                  what counts as used when it ends
 *   exclusive    LOCK_RANGE                        the gate: token_of_gate()   what the host reports; all if it died
 *   name         LOCK_RANGE                        the agent, at each start    the same, and all that was published
 *   shared       tables_shared_range(), refills    the gate's share word       all
 *   permit       one token: token_of_permit()      nobody                      that token
 *
 * The next range of the key begins at token_after() the used ones. When the key's entry is removed, the floor of the
 * table rises to its last token, and a key without an entry begins at token_above_floor(). So the tokens of a key rise,
 * and none is given twice. No token is 0.
 *
 * state/lock_table.c and state/lock_queue.c reserve the ranges. Pure.
 */
#ifndef PAXSHM_SHM_TOKEN_H
#define PAXSHM_SHM_TOKEN_H

#include "shm/atom.h"
#include "shm/layout.h"

/* ---- ranges ---- */

#define LOCK_RANGE (1u << 30)
#define LOCK_SHARED_RANGE (1u << 16)
#define LOCK_SHARED_SMALL (1u << 12) /* the first range, from LEVEL_RESERVE on */

/* The tables begin anew, empty, when a majority of the voters has lost its state: that is the next era. All slots,
 * tokens and delegations of an era are above those of earlier ones. */
#define ERA_MAX 16383u
static inline uint64_t era_begin(uint32_t era)
{
	return (uint64_t)era << 48;
}

static inline uint32_t token_era(uint64_t token)
{
	return (uint32_t)(token / era_begin(1));
}

/* The first token of a key that has no entry. */
static inline uint64_t token_above_floor(const struct agreed *a)
{
	return a->token_floor + 1;
}

/* The next token, when `used` were given from `base` on. */
static inline uint64_t token_after(uint64_t base, uint64_t used)
{
	return base + used;
}

/* The newest token, when `used` were given from `base` on. With none used, no earlier token of the key is above it. */
static inline uint64_t token_last(uint64_t base, uint64_t used)
{
	return base + used - 1;
}

/* Whether the token belongs to the exclusive range that begins at `base`. */
static inline bool token_in_range(uint64_t base, uint64_t token)
{
	return token >= base && token - base < LOCK_RANGE;
}

/* ---- exclusive locks: each acquisition raises the count of the gate, and takes the next token ---- */

/* How many tokens the gate gave before its acquisition `count`. The caller compares that with t->range. */
static inline uint32_t token_gate_index(const struct gate_terms *t, uint32_t count)
{
	return count - atom_load_acquire(&t->opened_at) - 1;
}

/* The token of the gate's acquisition `count`, which the terms cover. */
static inline uint64_t token_of_gate(const struct gate_terms *t, uint32_t count)
{
	return token_after(atom_load_acquire(&t->base), token_gate_index(t, count));
}

/* The same, or 0 if the terms do not cover that acquisition. */
static inline uint64_t token_of_gate_checked(const struct gate_terms *t, uint32_t count)
{
	uint32_t index = token_gate_index(t, count);

	return index < atom_load_acquire(&t->range) ? token_after(atom_load_acquire(&t->base), index) : 0;
}

/* ---- permits: the number of a permit is the remainder of its token ---- */

#define PERMIT_MODULUS 1024u /* as in PAXSHM_PERMIT() */

static inline uint32_t permit_number(uint64_t token)
{
	return (uint32_t)(token % PERMIT_MODULUS);
}

struct permit_set {
	uint64_t taken[PERMIT_MODULUS / 64];
};

/* False: the set has the number of this token already. */
static inline bool permit_set_add(struct permit_set *set, uint64_t token)
{
	uint64_t *word = &set->taken[permit_number(token) / 64], bit = 1ull << token % 64;
	bool is_new = !(*word & bit);

	*word |= bit;
	return is_new;
}

/* The lowest number that is not in the set. There is one, because no permit has the number 1023. */
static inline uint32_t permit_set_lowest_free(const struct permit_set *set)
{
	uint32_t word = 0;

	while (set->taken[word] == UINT64_MAX)
		word++;
	return word * 64 + (uint32_t)__builtin_ctzll(~set->taken[word]);
}

/*
 * Returns the first token from `base` on that has this permit number. A permit reserves no range of tokens: all keys
 * share one floor, so an era's tokens would run out after 2^32 permits.
 */
static inline uint64_t token_of_permit(uint64_t base, uint32_t number)
{
	return base + permit_number(number - base);
}

#endif
