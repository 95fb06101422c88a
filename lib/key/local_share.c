/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/local_share.h"

#include "lib/session/lease.h"
#include "shm/gate/gate_share.h"
#include "shm/table/table.h"

/* If the session has ended, its note is left alone: the agent clears it, and another session may already be using
 * it. */
uint32_t local_share_leave(struct paxshm_lock_handle *l)
{
	struct share_note *note = l->note;

	l->note = NULL;
	return session_ended(l->session) ? 0 : share_leave(note);
}

/* ---- acquire ---- */

static inline bool lease_is_valid(struct paxshm_session *s, uint64_t incarnation, uint64_t second)
{
	return !unlikely(!lease_valid_at_once(s->tables, incarnation, second, &s->agreed)) ||
	       lease_check_clocks(s->tables, incarnation, lease_margin_of(s->tables), &s->agreed) == 0;
}

/* The caller reports *ret_gate to the agent, unless the ring is full. Dropping the report is harmless, because the next
 * request for the lock has the same effect. */
ALWAYS_INLINE bool take(struct paxshm_lock_handle *l, uint32_t *ret_gate)
{
	struct paxshm_session *s = l->session;
	struct share_offer offer;

	if (unlikely(!l->terms) || session_ended(s) || !share_look(l->gate_at, l->terms, l->serial, &offer))
		return false;
	l->note = share_note(&s->view, l->gate, &offer, s->slot, &l->place);
	if (unlikely(!l->note))
		return false;
	uint64_t token = share_draw(l->gate_at, &offer), second = lease_second();

	if (unlikely(!token) || unlikely(!lease_is_valid(s, offer.incarnation, second))) {
		*ret_gate = local_share_leave(l);
		return false;
	}
	share_show(l->note, token, lease_about_ns(s->tables, second));
	if (unlikely(share_is_halfway(&offer, token)))
		*ret_gate = l->gate;
	l->died = offer.died;
	atom_store_relaxed(&l->mode, (uint32_t)PAXSHM_PR);
	atom_store_relaxed(&l->incarnation, offer.incarnation);
	atom_store_relaxed(&l->token, token);
	return true;
}

bool local_share_take(struct paxshm_lock_handle *l, uint32_t *ret_gate)
{
	return take(l, ret_gate);
}

enum local_lock local_share_acquire(struct paxshm_lock_handle *l, struct paxshm_grant *grant)
{
	struct paxshm_session *s = l->session;
	uint32_t gate = 0;

	if (!bias_enter(&l->bias))
		return LOCAL_LOCK_NOT;
	if (unlikely(atom_load_relaxed(&l->depth)))
		return local_lock_reenter(l, PAXSHM_PR, grant) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	bool owned = take(l, &gate);

	if (owned && file_cache_refresh_is_due(l)) {
		local_lock_first(l, grant);
	} else {
		if (owned)
			atom_store_release(&l->depth, 1u); /* pairs with the acquire in paxshm_lock_check() */
		if (owned && grant)
			local_lock_describe(l, grant);
		bias_leave(&l->bias);
	}
	if (unlikely(gate != 0))
		call_report_gate(s, gate, (struct wait_limit){ .deadline_ns = 0 });
	return owned ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
}

/* Finds the key's gate and its serial. The lock entry must name the gate both before and after the serial is read. The
 * agent removes that link before it reuses the gate for another key, so the serial is either this key's, or one under
 * which the gate is never opened again. */
static void find_gate(struct paxshm_lock_handle *l)
{
	const struct paxshm_session *s = l->session;
	int gate = table_read_own_gate(s->tables, l->key, l->key_len);

	if (gate <= 0)
		return;
	uint32_t serial = atom_load_acquire(&s->view.terms[gate].serial);

	if (table_read_own_gate(s->tables, l->key, l->key_len) == gate)
		local_lock_set_gate(l, (uint32_t)gate, serial);
}

bool local_share_join(struct paxshm_lock_handle *l)
{
	uint32_t gate = 0;

	if (!local_lock_known(l))
		find_gate(l);
	bool owned = take(l, &gate);

	call_report_gate(l->session, gate, (struct wait_limit){ .deadline_ns = 0 });
	return owned;
}

/* ---- release ---- */

bool local_share_release(struct paxshm_lock_handle *l)
{
	uint64_t second = lease_second();
	struct paxshm_session *s = l->session;
	bool released = l->note && !session_ended(s) && lease_valid_by_second(s->tables, l->incarnation, second);
	uint32_t gate = 0;

	if (!unlikely(!released)) {
		atom_store_release(&l->depth, 0u);
		gate = share_leave(l->note);
		l->note = NULL;
	}
	bias_leave(&l->bias);
	if (unlikely(gate != 0))
		call_report_gate(s, gate, (struct wait_limit){ .deadline_ns = NEVER });
	return released;
}
