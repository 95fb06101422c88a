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

void session_roles_find_holders(struct arena *arena, const struct tables *t, struct session_rings *const *rings,
				uint8_t ret[SESSIONS_MAX + 1])
{
	struct gate_view v = arena_view(arena, t);

	memset(ret, HOLDS_NOTHING, SESSIONS_MAX + 1);
	for (uint32_t i = 1; i <= MIN(atom_load_acquire(&t->claims_high), t->n_claims); i++) {
		uint64_t word = atom_load_acquire(&tables_claim(t, i)->word);
		uint32_t slot = word >> 8 & 0xfff;
		bool is_name = (word & 0xf) == LOCK_MODE_EX; /* an exclusive lock has a gate instead of a claim */

		if ((word >> 4 & 0xf) == CLAIM_SHOWN_SHARES && slot <= t->n_sessions && ret[slot] != HOLDS_LOCK &&
		    !is_unread(rings ? rings[slot] : NULL, 0, i))
			ret[slot] = is_name ? HOLDS_NAMES : HOLDS_LOCK;
	}
	for (uint32_t gate = 1; gate <= v.n_gates; gate++) {
		uint32_t slot = gate_owner(gate_load_word(&v, gate));

		if (slot && slot <= t->n_sessions && !is_unread(rings ? rings[slot] : NULL, gate, 0))
			ret[slot] = HOLDS_LOCK;
	}
	for (uint32_t slot = 1; slot <= t->n_sessions; slot++) {
		uint32_t places = atom_load_relaxed(&tables_session(t, slot)->pid) ? share_places(&v) : 0;

		for (uint32_t place = 0; place < places; place++)
			if (atom_load_acquire(&share_note_at(&v, slot, place)->word))
				ret[slot] = HOLDS_LOCK;
	}
}
