/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/session/session_role.h"

#include <string.h>

#include "shm/gate/arena.h"
#include "shm/gate/gate_share.h"
#include "shm/table/table.h"

/* Returns whether the grant of this gate or claim is still in the ring, so that its acquire has not returned. */
static bool is_unread(const struct session_rings *r, uint32_t gate, uint32_t claim)
{
	uint32_t unread = r ? r->completion_tail - atom_load_acquire(&r->completion_head) : 0;

	for (uint32_t i = 1; i <= MIN(unread, RING_CALLS); i++) {
		const struct ring_completion *c = &r->completions[(r->completion_tail - i) % RING_CALLS];

		if (!c->result && c->gate == gate && (gate || (uint32_t)c->claim == claim))
			return true;
	}
	return false;
}

/* Returns whether a neighbour has handed the gate to a thread that has not woken yet. */
static bool is_unseen(const struct gate_view *v, uint32_t gate, uint64_t word)
{
	for (uint32_t i = 1; i <= v->records_each; i++) {
		const struct gate_record *r = &v->records[(gate_owner(word) - 1) * v->records_each + i];
		uint64_t state = atom_load_acquire(&r->state);

		if (gate_record_state(state) == GATE_RECORD_CHOSEN && (uint32_t)state == gate_count(word) &&
		    atom_load_relaxed(&r->gate) == gate)
			return true;
	}
	return false;
}

/* A count from an earlier incarnation includes grants that are gone, so it could hide a lock. */
static uint32_t withheld(const struct session_rings *r, const struct tables *t)
{
	return r && atom_load_acquire(&r->withheld_in) == t->incarnation ? atom_load_acquire(&r->withheld) : 0;
}

/* A note without a token is that of a reader who has yet to check the lease. */
static uint32_t count_notes(const struct gate_view *v, uint32_t slot)
{
	uint32_t n = 0;

	for (uint32_t place = 0; place < share_places(v); place++)
		n += atom_load_acquire(&share_note_at(v, slot, place)->token) != 0;
	return n;
}

void session_roles_find_holders(struct arena *arena, const struct tables *t, struct session_rings *const *rings,
				uint8_t ret[SESSIONS_MAX + 1])
{
	struct gate_view v = arena_view(arena, t);
	uint32_t locks[SESSIONS_MAX + 1] = { 0 }, names[SESSIONS_MAX + 1] = { 0 };

	for (uint32_t i = 1; i <= MIN(atom_load_acquire(&t->claims_high), t->n_claims); i++) {
		uint64_t word = atom_load_acquire(&tables_claim(t, i)->word);
		uint32_t slot = word >> 8 & 0xfff;
		bool is_name = (word & 0xf) == LOCK_MODE_EX; /* an exclusive lock has a gate instead of a claim */

		if ((word >> 4 & 0xf) == CLAIM_SHOWN_SHARES && slot <= t->n_sessions &&
		    !is_unread(rings ? rings[slot] : NULL, 0, i))
			(is_name ? names : locks)[slot]++;
	}
	for (uint32_t gate = 1; gate <= v.n_gates && !gate_is_unused(&v, gate); gate++) {
		uint64_t word = gate_load_word(&v, gate);
		uint32_t slot = gate_owner(word);

		if (slot && slot <= t->n_sessions && !is_unread(rings ? rings[slot] : NULL, gate, 0) &&
		    !is_unseen(&v, gate, word))
			locks[slot]++;
	}
	memset(ret, HOLDS_NOTHING, SESSIONS_MAX + 1);
	for (uint32_t slot = 1; slot <= t->n_sessions; slot++)
		if (atom_load_relaxed(&tables_session(t, slot)->pid) &&
		    locks[slot] + count_notes(&v, slot) > withheld(rings ? rings[slot] : NULL, t))
			ret[slot] = HOLDS_LOCK;
		else if (names[slot])
			ret[slot] = HOLDS_NAMES;
}
