/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/key/agent_grant.h"

#include "lib/base/print.h"
#include "lib/key/local_lock.h"
#include "lib/private.h"
#include "lib/session/obstacle.h"

void agent_grant_request(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode,
			 struct ring_request *ret)
{
	memset(ret, 0, offsetof(struct ring_request, key));
	ret->op = l->limit ? REQUEST_PERMIT : REQUEST_ACQUIRE;
	ret->limit = l->limit;
	ret->partner = l->partner;
	ret->flags = (how->flags & PAXSHM_NOWAIT ? REQUEST_TRY : 0) |
		     (how->flags & PAXSHM_STAMPS ? REQUEST_STAMPS : 0) |
		     (how->no_quorum != PAXSHM_RETRY ? REQUEST_RETURN : 0) | (l->is_name ? REQUEST_NAME : 0);
	ret->mode = (uint8_t)mode;
	ret->is_brief = !!(how->flags & ACQUIRE_ONLY_LOOKS);
	ret->key_len = (uint8_t)l->key_len;
	memcpy(ret->key, l->key, l->key_len);
}

int agent_grant_result(const struct paxshm_lock_handle *l, uint32_t mode, const struct ring_completion *answer)
{
	if (answer->result)
		return answer->result > 0 ? -EPROTO : answer->result;
	if (answer->gate > l->session->view.n_gates || (answer->gate != 0) != agent_grant_at_gate(l, mode))
		return -EPROTO;
	return 0;
}

bool agent_grant_stands(const struct paxshm_session *s, const struct ring_completion *grant)
{
	return !grant->gate || gate_holds(&s->view.gates[grant->gate], s->slot, grant->count);
}

void agent_grant_accept(struct paxshm_lock_handle *l, const struct ring_completion *grant)
{
	if (grant->gate) {
		local_lock_set_gate(l, grant->gate, grant->serial);
		atom_store_relaxed(&l->gate_at->since_ns, sys_coarse_ns());
		/* Other threads are waiting, so this handle's next acquire joins the gate's queue. Otherwise threads
		 * that ask again at once would always find the agent holding the gate, and each turn would wake the
		 * agent. */
		if (grant->flags & COMPLETION_CONTENDED)
			l->queued = grant->count;
	}
	l->claim = grant->claim;
	l->streak = grant->streak;
	l->streak_token = grant->token;
	l->died = grant->flags & COMPLETION_DIED;
	atom_store_relaxed(&l->mode, (uint32_t)(grant->gate ? PAXSHM_EX : PAXSHM_PR));
	atom_store_relaxed(&l->gate_count, grant->count);
	atom_store_relaxed(&l->token, grant->token);
	atom_store_relaxed(&l->incarnation, grant->incarnation);
}

void agent_grant_fail(const struct paxshm_lock_handle *l)
{
	struct paxshm_session *s = l->session;
	const char *obstacle = obstacle_of_session(s);
	char message[4 * KEY_MAX + 256];

	print_into(message, sizeof(message), "%s: cannot lock \"%.*s\"",
		   obstacle ? obstacle : paxshm_strerror(-ENETUNREACH), (int)l->key_len, (const char *)l->key);
	if (s->fatal) {
		s->fatal(s, -ENETUNREACH, message, s->fatal_context);
		return;
	}
	print_error("paxshm: %s\n", message);
	abort();
}
