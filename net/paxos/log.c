/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"

/*
 * log: the only writer of the memory that survives the process: the promise, the values, and what is chosen.
 *
 * The log is a ring. Slot s has the index s % log_slots, and a long value is in the buffer with the same index.
 */

#define SLOT_HEAD offsetof(struct paxos_slot, few)

uint64_t paxos_memory_size(uint32_t log_slots, uint32_t value_max)
{
	return sizeof(struct paxos_memory) + (uint64_t)log_slots * (sizeof(struct paxos_slot) + value_max);
}

void paxos_format(struct paxos_memory *memory, uint32_t log_slots, uint32_t value_max)
{
	memory->log_slots = log_slots;
	memory->value_max = value_max;
}

uint64_t paxos_undo_size(uint32_t window, uint32_t value_max)
{
	/*
	 * The largest step is that of a new leader, which proposes a whole window of recovered values and LEADS. Each
	 * proposal saves the value, the slot's header, and the words `base`, the slot's `chosen` and the log's
	 * `chosen`.
	 */
	uint64_t a_value = MAX(value_max, PAXOS_FEW) + 16, a_slot = SLOT_HEAD + 8, a_word = 16, a_lease = 24;

	return (window + 1) * (a_value + 2 * a_slot + 3 * a_word) + 4 * a_word + a_lease;
}

static struct paxos_slot *place(const struct paxos *p, uint64_t slot)
{
	return &p->memory->slots[slot & (p->memory->log_slots - 1)];
}

/* Returns the address of a value of `len` bytes at this index of the ring: in the slot if it fits, else in a buffer. */
static unsigned char *bytes_at(struct paxos_memory *memory, uint64_t place, uint32_t len)
{
	unsigned char *values = (unsigned char *)&memory->slots[memory->log_slots];

	return len <= PAXOS_FEW ? memory->slots[place].few : values + place * memory->value_max;
}

const unsigned char *paxos_memory_value(const struct paxos_memory *memory, uint32_t place)
{
	return bytes_at((struct paxos_memory *)memory, place, memory->slots[place].len);
}

struct paxos_slot *paxos_log_find(const struct paxos *p, uint64_t slot)
{
	struct paxos_slot *at = place(p, slot);

	return slot > p->memory->base && at->index == slot ? at : NULL;
}

struct paxos_entry paxos_log_entry(const struct paxos *p, uint64_t slot)
{
	const struct paxos_slot *at = paxos_log_find(p, slot);

	ASSERT(at != NULL);
	return (struct paxos_entry){ .slot = slot,
				     .ballot = at->ballot,
				     .kind = at->kind,
				     .len = at->len,
				     .bytes = paxos_memory_value(p->memory, (uint32_t)(at - p->memory->slots)) };
}

bool paxos_log_has_place(const struct paxos *p, uint64_t slot)
{
	return slot > p->memory->chosen && slot - p->memory->chosen <= p->config.window;
}

void paxos_log_lease(struct paxos *p, uint64_t until_ns, uint64_t nonce)
{
	struct paxos_memory *memory = p->memory;

	if (nonce == memory->lease_nonce)
		until_ns = MAX(until_ns, memory->lease_until_ns);
	/* This also saves lease_nonce, the next field. */
	undo_save(p->undo, &memory->lease_until_ns, 2 * sizeof(uint64_t));
	memory->lease_until_ns = until_ns;
	memory->lease_nonce = nonce;
}

void paxos_log_end_lease(struct paxos *p)
{
	SET(p->undo, p->memory->lease_until_ns, 0);
}

void paxos_log_promise(struct paxos *p, uint64_t ballot)
{
	if (ballot > p->memory->promised)
		SET(p->undo, p->memory->promised, ballot);
}

/*
 * Frees the ring position of `slot` by raising `base` past the slot that used it one lap earlier. That slot has been
 * applied, because the ring is at least two windows long.
 */
static void make_room(struct paxos *p, uint64_t slot)
{
	struct paxos_memory *memory = p->memory;

	if (slot > memory->log_slots && slot - memory->log_slots > memory->base)
		SET(p->undo, memory->base, slot - memory->log_slots);
	ASSERT(memory->base <= memory->chosen);
}

void paxos_log_store(struct paxos *p, const struct paxos_entry *e)
{
	struct paxos_slot *at = place(p, e->slot);
	unsigned char *bytes = bytes_at(p->memory, (uint64_t)(at - p->memory->slots), e->len);
	bool same = at->index == e->slot && (at->chosen || at->ballot == e->ballot);

	ASSERT(paxos_log_has_place(p, e->slot));
	ASSERT(e->len <= p->memory->value_max);
	ASSERT(e->ballot <= p->memory->promised);
	/* We have this value already: a ballot proposes one value per slot, and a chosen value never changes. */
	if (same) {
		if (e->ballot > at->ballot)
			SET(p->undo, at->ballot, e->ballot);
		return;
	}
	make_room(p, e->slot);
	ASSERT(at->index == e->slot || at->index <= p->memory->base); /* no other slot of the log is overwritten */
	if (e->len && bytes != e->bytes) {
		undo_save(p->undo, bytes, e->len);
		memcpy(bytes, e->bytes, e->len);
	}
	undo_save(p->undo, at, SLOT_HEAD);
	at->index = e->slot;
	at->ballot = e->ballot;
	at->len = e->len;
	at->kind = e->kind;
	at->chosen = 0;
}

/* Advances `chosen` over all consecutive slots that are known to be chosen. */
static void advance(struct paxos *p)
{
	uint64_t chosen = p->memory->chosen;
	const struct paxos_slot *next;

	while ((next = paxos_log_find(p, chosen + 1)) != NULL && next->chosen)
		chosen++;
	if (chosen > p->memory->chosen)
		SET(p->undo, p->memory->chosen, chosen);
}

void paxos_log_choose(struct paxos *p, uint64_t slot)
{
	struct paxos_slot *at = paxos_log_find(p, slot);

	ASSERT(at != NULL);
	if (!at->chosen)
		SET(p->undo, at->chosen, 1);
	advance(p);
}

void paxos_log_forget_beyond_gap(struct paxos *p)
{
	ASSERT(!p->config.votes);
	for (uint64_t slot = p->memory->chosen + 1; paxos_log_has_place(p, slot); slot++)
		if (paxos_log_find(p, slot))
			SET(p->undo, place(p, slot)->index, 0);
}

void paxos_log_restart(struct paxos *p, uint64_t slot)
{
	ASSERT(slot > p->memory->chosen);
	SET(p->undo, p->memory->chosen, slot);
	SET(p->undo, p->memory->base, slot); /* This drops all slots up to `slot` from the log. */
	advance(p);
}

struct paxos_entry paxos_chosen_entry(const struct paxos *p, uint64_t slot)
{
	ASSERT(slot > p->memory->base);
	ASSERT(slot <= p->memory->chosen);
	return paxos_log_entry(p, slot);
}

struct paxos_entry paxos_proposed_entry(const struct paxos *p, uint64_t slot)
{
	ASSERT(p->role == PAXOS_LEADING);
	ASSERT(slot > p->memory->chosen);
	ASSERT(slot < p->next_slot);
	return paxos_log_entry(p, slot);
}
