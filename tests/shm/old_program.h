/* SPDX-License-Identifier: Apache-2.0 */
/*
 * old_program: the steps of programs linked with an older libpaxshm, which offer each other a gate before the other has
 * asked. Today's agent and programs must work with them: shm/gate/gate_offer.h describes the states.
 *
 * Here `stands` in struct gate_place means that the thread's record expects an offer, or has accepted one.
 */
#ifndef PAXSHM_TESTS_SHM_OLD_PROGRAM_H
#define PAXSHM_TESTS_SHM_OLD_PROGRAM_H

#include "shm/gate/gate_offer.h"
#include "shm/gate/gate_words.h"

/* Returns the record to which the gate is offered, or 0. */
static inline uint32_t old_heir(uint64_t word)
{
	return gate_flags(word) & GATE_OFFERED ? gate_top(word) : 0;
}

/* Returns the plain word that a reader sees, without resolving an offer. */
static inline uint64_t old_read(const struct gate_view *v, uint32_t gate)
{
	uint64_t word = atom_load_acquire(&v->gates[gate].word);

	return gate_flags(word) & GATE_OFFERED ? gate_offer_read(v, gate, word) : word;
}

/* Ends the acquisition (slot, count), and offers the gate to the record `heir`. `mine` is the record that accepted this
 * acquisition as an offer, or 0. */
static inline bool old_offer(const struct gate_view *v, struct gate *g, uint32_t slot, uint32_t count, uint32_t mine,
			     uint32_t heir)
{
	uint32_t to = v->slots[heir];

	if (!to || to > SESSIONS_MAX)
		return false;
	return atom_cas_acq_rel(&g->word, gate_word(count, mine, slot, mine ? GATE_OFFERED : 0),
				gate_word(count + 1, heir, to, GATE_OFFERED));
}

/* Frees the record after an accepted acquisition has ended other than by old_offer(). Returns false for a retry. */
static inline bool old_expect_over(const struct gate_view *v, uint32_t record)
{
	struct gate_record *r = &v->records[record];
	uint64_t state = atom_load_acquire(&r->state);
	enum gate_state was = gate_record_state(state);

	if (was != GATE_RECORD_EXPECTS && was != GATE_RECORD_CHOSEN && was != GATE_RECORD_INVALID)
		return true;
	return atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0));
}

/* Begins to expect an offer at `count` + 1. */
static inline bool old_expect(const struct gate_view *v, struct gate_place *p, uint32_t count)
{
	struct gate_record *r = &v->records[p->record];
	uint64_t state = atom_load_acquire(&r->state);

	p->stands = false;
	if (atom_load_relaxed(&r->gate) != p->gate) {
		if (!old_expect_over(v, p->record))
			return false;
		state = atom_load_acquire(&r->state);
		if (gate_record_state(state) == GATE_RECORD_FREE)
			atom_store_relaxed(&r->gate, p->gate);
	}
	if (gate_record_state(state) != GATE_RECORD_FREE && gate_record_state(state) != GATE_RECORD_EXPECTS)
		return false;
	p->pushed = count;
	p->stands = atom_cas_seq_cst(&r->state, state, state_word(gen_of(state), GATE_RECORD_EXPECTS, count));
	return p->stands;
}

/* Looks for the offer. Returns MINE, SPIN (not yet), AGAIN, or DONE (no offer will come: call old_expect_end()). */
static inline enum gate_next old_expect_look(const struct gate_view *v, struct gate_place *p)
{
	uint64_t word = atom_load_seq_cst(&v->gates[p->gate].word);
	uint32_t count = gate_count(word), owner = gate_owner(word);

	if (old_heir(word) != p->record)
		return owner && owner != GATE_AGENT && (gate_flags(word) & GATE_OFFERED || !gate_top(word)) ? GATE_SPIN
													    : GATE_DONE;
	if (count != p->pushed + 1)
		return old_expect(v, p, count - 1) ? GATE_AGAIN : GATE_DONE;
	if (gate_flags(word) != GATE_OFFERED) {
		gate_resolve_offer(v, p->gate, word);
		return GATE_DONE;
	}
	p->count = count;
	p->died = false;
	return GATE_MINE;
}

/* Stops expecting an offer. Returns ARRIVE (the thread owns nothing), MINE (the offer came first), AGAIN or LOST. */
static inline enum gate_next old_expect_end(const struct gate_view *v, struct gate_place *p)
{
	struct gate_record *r = &v->records[p->record];
	uint64_t state = atom_load_acquire(&r->state), word = atom_load_acquire(&v->gates[p->gate].word);
	bool given = gate_record_state(state) == GATE_RECORD_CHOSEN && owned_by(word, p->slot, count_of(state));

	if (gate_record_state(state) == GATE_RECORD_GONE)
		return GATE_LOST;
	if (given && gate_flags(word) & GATE_OFFERED) {
		gate_resolve_offer(v, p->gate, word);
		return GATE_AGAIN;
	}
	if (!atom_cas_acq_rel(&r->state, state, state_word(gen_of(state) + 1, GATE_RECORD_FREE, 0)))
		return GATE_AGAIN;
	p->stands = false;
	p->count = count_of(state);
	p->died = given && gate_flags(word) & GATE_DIED;
	return given ? GATE_MINE : GATE_ARRIVE;
}

/* Like gate_arrive(), but first frees a record that still expects an offer. */
static inline enum gate_next old_arrive(const struct gate_view *v, struct gate_place *p, uint64_t now_ns)
{
	if (!p->taken && gate_record_state(atom_load_acquire(&v->records[p->record].state)) == GATE_RECORD_EXPECTS) {
		old_expect_over(v, p->record);
		return GATE_AGAIN;
	}
	return gate_arrive(v, p, now_ns);
}

#endif
