/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/gate/gate_offer.h"

#include "shm/gate/gate_words.h"

/* Whether the process that was offered the gate has accepted, or may still do so; *ret_state: of its record. */
static bool accepted(const struct gate_view *v, uint32_t gate, uint64_t word, uint64_t *ret_state)
{
	const struct gate_record *r = record_at(v, gate_top(word));
	uint32_t count = gate_count(word);

	if (!r)
		return false;
	/* seq_cst orders this load after the swap that froze the word. */
	uint64_t state = *ret_state = atom_load_seq_cst(&r->state);
	if (state != state_word(gen_of(state), GATE_RECORD_EXPECTS, count - 1) &&
	    state != state_word(gen_of(state), GATE_RECORD_CHOSEN, count))
		return false;
	/* A record changes its gate only while it is free: if the state is still the same afterwards, it was at this
	 * gate. */
	return atom_load_acquire(&r->gate) == gate;
}

static uint64_t plain(uint64_t word, bool owned)
{
	return gate_word(gate_count(word), 0, owned ? gate_owner(word) : 0, 0);
}

uint64_t gate_offer_read(const struct gate_view *v, uint32_t gate, uint64_t word)
{
	uint64_t state;

	return plain(word, accepted(v, gate, word, &state));
}

/* Tries once to replace an offer by a plain word. The caller must read the word again afterwards. */
static void resolve(const struct gate_view *v, uint32_t gate, uint64_t word)
{
	struct gate *g = &v->gates[gate];
	uint64_t frozen = word | GATE_WATCHED, state = 0;

	if (word != frozen) {
		if (!atom_cas_seq_cst(&g->word, word, frozen))
			return;
		word = frozen;
	}
	bool owned = accepted(v, gate, word, &state);
	if (owned && !atom_cas_acq_rel(&v->records[gate_top(word)].state, state,
				       state_word(gen_of(state), GATE_RECORD_CHOSEN, gate_count(word))))
		return;
	atom_cas_acq_rel(&g->word, word, plain(word, owned));
}

uint64_t gate_resolve_offer(const struct gate_view *v, uint32_t gate, uint64_t word)
{
	for (unsigned i = 0; i < GATE_TRIES && gate_flags(word) & GATE_OFFERED; i++) {
		resolve(v, gate, word);
		word = atom_load_acquire(&v->gates[gate].word);
	}
	/*
	 * If the word is still an offer after all tries, we return a plain word that no swap can match, so the caller
	 * retries.
	 */
	return gate_flags(word) & GATE_OFFERED ? plain(word, true) : word;
}
