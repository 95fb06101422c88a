/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/gate/gate_read.h"

#include <errno.h>

#include "lib/base/base.h"
#include "shm/gate/gate_words.h"

int gate_read(const struct gate_view *v, uint32_t gate, uint64_t delegation, struct gate_shown *ret)
{
	const struct gate *g = gate_at(v, gate);

	if (!g || !delegation)
		return 0;
	/*
	 * The results are stored field by field, because copying a structure would stall on the stores that built it.
	 */
	const struct gate_terms *t = &v->terms[gate];
	uint64_t word = gate_load_word(v, gate);
	uint32_t owner = gate_owner(word), count = gate_count(word);

	if (atom_load_acquire(&t->delegation) != delegation)
		return 0;
	uint64_t token = owner && owner != GATE_AGENT ? token_of_gate_checked(t, count) : 0;
	uint64_t since_ns = atom_load_acquire(&g->since_ns);
	/* The loads above have acquire order, so this one comes after them. */
	if (!owned_by(gate_load_word(v, gate), owner, count))
		return -EAGAIN;
	/* The delegation is checked again, because the agent may have begun another one. */
	if (atom_load_acquire(&t->delegation) != delegation)
		return 0;
	ret->owner = owner;
	ret->count = count;
	ret->flags = gate_flags(word);
	ret->queued = gate_top(word) != 0;
	ret->token = token;
	ret->since_ns = since_ns;
	return 1;
}

struct gate_counts gate_read_counts(const struct gate_view *v, uint32_t gate)
{
	const struct gate *g = gate_at(v, gate);

	if (!g)
		return (struct gate_counts){ 0 };
	return (struct gate_counts){
		.series = (uint64_t)gate << 32 | (uint32_t)atom_load_acquire(&g->since),
		.handed = atom_load_acquire(&g->handed),
		.revoked = atom_load_acquire(&v->terms[gate].revoked),
		.acquired = gate_count(atom_load_acquire(&g->word)),
	};
}

bool gate_read_holds(const struct gate_view *v, uint32_t gate, const struct gate_shown *shown)
{
	return gate_at(v, gate) && owned_by(gate_load_word(v, gate), shown->owner, shown->count);
}

/* ---- the queue ---- */

/* Whether a record in the queue waits for the gate; `word` is the gate's. */
static bool waits(const struct gate_view *v, uint64_t word, struct standing at)
{
	switch (gate_record_state(at.state)) {
	case GATE_RECORD_WATCH:
	case GATE_RECORD_WAIT:
	case GATE_RECORD_SLEEP:
	case GATE_RECORD_INVALID: /* its thread is about to enter the queue again */ return true;
	case GATE_RECORD_CHOSEN: /* unless it owns the gate already */
		return !owned_by(word, atom_load_relaxed(&v->slots[at.record]), count_of(at.state));
	default: return false;
	}
}

/*
 * Reads one record of the queue, and returns false if the walk ends here. A record leaves only as the oldest, and then
 * gets a new generation. So if that has changed, no record is below it.
 */
static bool read_record(const struct gate_view *v, uint32_t gate, struct standing at, struct gate_waiter *ret,
			uint64_t *ret_older)
{
	const struct gate_record *r = &v->records[at.record];
	bool here = atom_load_acquire(&r->gate) == gate;

	*ret_older = atom_load_acquire(&r->older);
	*ret = (struct gate_waiter){
		.record = at.record,
		.slot = atom_load_relaxed(&v->slots[at.record]),
		.since_ns = atom_load_acquire(&r->since_ns),
		.state = at.state,
	};
	return here && gen_of(atom_load_acquire(&r->state)) == gen_of(at.state);
}

/*
 * Walks the queue from the newest waiter to the oldest, and returns how many it found. Assuming that `n` wait, it
 * stores them oldest first in ret[], as far as they fit.
 */
static uint32_t walk(const struct gate_view *v, uint32_t gate, uint64_t word, uint32_t n, struct gate_waiter *ret,
		     uint32_t max)
{
	struct standing at = { .record = gate_top(word) };
	uint32_t met = 0;
	bool on = record_at(v, at.record) != NULL;

	if (on)
		at.state = atom_load_acquire(&v->records[at.record].state);
	for (uint32_t steps = 0; on && steps < v->n_records; steps++) {
		struct gate_waiter waiter;
		uint64_t older;

		if (!read_record(v, gate, at, &waiter, &older))
			break;
		if (waits(v, word, at)) {
			if (met < n && n - 1 - met < max)
				ret[n - 1 - met] = waiter;
			met++;
		}
		on = follow(v, older, &at) == LINK_ON;
	}
	return met;
}

uint32_t gate_read_queue(const struct gate_view *v, uint32_t gate, struct gate_waiter *ret, uint32_t max,
			 uint32_t *ret_waiting)
{
	uint64_t word = gate_at(v, gate) ? gate_load_word(v, gate) : 0;
	uint32_t n = walk(v, gate, word, 0, NULL, 0), met = n, left;

	if (max && n)
		met = MIN(walk(v, gate, word, n, ret, max), n);
	/* Waiters that left between the two walks were the oldest, so the first entries of ret[] were not written. */
	left = MIN(n - met, MIN(n, max));
	if (left)
		memmove(ret, ret + left, (MIN(n, max) - left) * sizeof(*ret));
	*ret_waiting = met;
	return MIN(n, max) - left;
}

bool gate_still_waits(const struct gate_view *v, const struct gate_waiter *waiter)
{
	const struct gate_record *r = record_at(v, waiter->record);

	return r && gen_of(atom_load_acquire(&r->state)) == gen_of(waiter->state) &&
	       atom_load_relaxed(&v->slots[waiter->record]) == waiter->slot;
}
