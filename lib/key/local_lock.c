/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/local_lock.h"

#include <errno.h>

#include "lib/session/lease.h"
#include "shm/gate/gate_wait.h"
#include "shm/table/table.h"

/* ---- the gate of a key ---- */

/* Finds the key's gate and its serial. The lock entry is read before and after the serial, which proves that the gate
 * served this key when the serial was read. */
static bool find_gate(const struct paxshm_session *s, const void *key, uint32_t len, uint32_t *ret_gate,
		      uint32_t *ret_serial)
{
	struct lock_gate first = table_read_gate(s->tables, key, len), again;

	if (!lock_has_gate(s->tables, first))
		return false;
	const struct gate_terms *terms = &s->view.terms[first.gate];
	uint32_t serial = atom_load_acquire(&terms->serial);
	again = table_read_gate(s->tables, key, len);
	if (again.gate != first.gate || again.delegation != first.delegation)
		return false;
	if (atom_load_acquire(&terms->delegation) != first.delegation || atom_load_acquire(&terms->serial) != serial)
		return false;
	*ret_gate = (uint32_t)first.gate;
	*ret_serial = serial;
	return true;
}

void local_lock_set_gate(struct paxshm_lock_handle *l, uint32_t gate, uint32_t serial)
{
	const struct gate_view *v = &l->session->view;

	atom_store_relaxed(&l->gate, gate);
	atom_store_relaxed(&l->serial, serial);
	l->gate_at = gate ? &v->gates[gate] : NULL;
	l->terms = gate ? &v->terms[gate] : NULL;
	l->shown = 0;
	l->queued = 0;
	l->handed = 0;
}

bool local_lock_find(struct paxshm_lock_handle *l)
{
	uint32_t gate = 0, serial = 0;

	if (local_lock_known(l))
		return true;
	if (!find_gate(l->session, l->key, l->key_len, &gate, &serial))
		gate = 0;
	local_lock_set_gate(l, gate, serial);
	return gate != 0;
}

/* ---- rare steps of the uncontended path ---- */

void local_lock_show(struct paxshm_lock_handle *l, uint64_t second)
{
	l->shown = second;
	atom_store_relaxed(&l->gate_at->since_ns, lease_about_ns(l->session->tables, second));
	if (l->handed)
		gate_add_handed(&l->session->view, l->gate, l->handed);
	l->handed = 0;
}

bool local_lock_lease_valid(struct paxshm_lock_handle *l)
{
	struct paxshm_session *s = l->session;

	if (lease_check_clocks(s->tables, l->incarnation, lease_margin_of(s->tables), &s->agreed) != 0)
		return false;
	uint64_t second = lease_second();
	if (l->shown != second)
		local_lock_show(l, second);
	return true;
}

bool local_lock_reenter(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant)
{
	bool owned = handle_reenter(l, mode) == 0;

	if (owned && grant) {
		grant->flags = PAXSHM_REENTERED;
		grant->token = l->token;
	}
	bias_leave(&l->bias);
	return owned;
}

bool local_lock_release_once(struct paxshm_lock_handle *l)
{
	uint32_t depth = atom_load_relaxed(&l->depth);
	bool released = depth > 1 && handle_state(l) == 0;

	if (released)
		atom_store_release(&l->depth, depth - 1);
	bias_leave(&l->bias);
	return released;
}

/* The handle stays busy during the refresh, so that another thread that acquires it also waits for the refresh. */
enum local_lock local_lock_first(struct paxshm_lock_handle *l, struct paxshm_grant *grant)
{
	l->busy = true;
	bias_leave(&l->bias);
	file_cache_refresh_if_due(l);
	if (grant)
		local_lock_describe(l, grant);
	handle_leave(l, true);
	return LOCAL_LOCK_OWNED;
}

void local_lock_give_back(struct paxshm_lock_handle *l)
{
	struct ring_completion grant = { .gate = l->gate, .count = l->gate_count };

	bias_leave(&l->bias);
	call_give_back(l->session, &grant, session_agent_wait_limit(l->session));
}

void local_lock_note_queue(struct paxshm_lock_handle *l)
{
	if (l->gate_at && gate_top(atom_load_relaxed(&l->gate_at->word)))
		l->queued = l->gate_count;
}

bool local_lock_hand_over(struct paxshm_lock_handle *l)
{
	if (gate_hand(&l->session->view, l->gate_at, l->session->slot, l->gate_count)) {
		l->handed++;
		return true;
	}
	local_lock_note_queue(l);
	if (l->handed)
		local_lock_show(l, l->shown);
	return false;
}

/* ---- the slow path of a release ---- */

int local_lock_end(struct paxshm_session *s, uint32_t gate, uint32_t count)
{
	struct gate *g = &s->view.gates[gate];
	int rc = 0;

	if (gate_hand(&s->view, g, s->slot, count))
		gate_add_handed(&s->view, gate, 1);
	else if (!gate_free(g, s->slot, count))
		rc = gate_pass_on(&s->view, gate, s->slot, count);
	if (rc == GATE_WAIT_TELL) {
		call_report_gate(s, gate, (struct wait_limit){ .deadline_ns = NEVER });
		rc = 0;
	}
	return rc;
}
