/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/file_lock/file_warm.h"

#include "lib/file_lock/file_exclusion.h"
#include "lib/key/local_share.h"
#include "lib/key/lock_key.h"

ALWAYS_INLINE enum local_lock take(struct paxshm_lock_handle *l, uint32_t mode, uint32_t *ret_gate)
{
	if (unlikely(mode != PAXSHM_EX))
		return local_share_take(l, ret_gate) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	return local_lock_known(l) ? local_lock_take(l) : LOCAL_LOCK_NOT;
}

/* Follows up on take(), which may have to wait for room in the ring. */
static void settle(struct paxshm_lock_handle *l, enum local_lock got, uint32_t gate, bool keeps)
{
	l->died |= got == LOCAL_LOCK_VOID; /* so it goes back to the agent */
	if (got != LOCAL_LOCK_NOT && !keeps)
		lock_put_key(l, true);
	call_report_gate(l->session, gate, (struct wait_limit){ .deadline_ns = 0 });
}

enum local_lock file_warm_acquire(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant)
{
	if (!bias_enter(&l->bias))
		return LOCAL_LOCK_NOT;
	if (unlikely(atom_load_relaxed(&l->depth)))
		return local_lock_reenter(l, mode, grant) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	struct file_exclusion *x = l->file;

	if (unlikely(l->busy || !x || x->warm_period != file_period(l->session))) {
		bias_leave(&l->bias);
		return LOCAL_LOCK_NOT;
	}
	struct paxshm_lock_handle *second = x->second;
	uint32_t gates[2] = { 0 };
	enum local_lock got = take(l, mode, &gates[0]);
	enum local_lock also = got == LOCAL_LOCK_OWNED ? take(second, mode, &gates[1]) : LOCAL_LOCK_NOT;
	bool owned = also == LOCAL_LOCK_OWNED && !file_cache_refresh_is_due(l) && !file_cache_refresh_is_due(second) &&
		     (mode != PAXSHM_EX || second->gate_count - l->gate_count == x->lead);

	if (owned) {
		atom_store_relaxed(&x->keys, 2u);
		if (unlikely(second->died))
			l->died = true;
		if (grant)
			local_lock_describe(l, grant);
	}
	if (!unlikely(!owned || gates[0] || gates[1])) {
		atom_store_release(&l->depth, 1u); /* pairs with the acquire in paxshm_lock_check() */
		bias_leave(&l->bias);
		return LOCAL_LOCK_OWNED;
	}
	l->busy = true;
	bias_leave(&l->bias);
	settle(second, also, gates[1], owned);
	settle(l, got, gates[0], owned);
	handle_leave(l, owned);
	if (owned)
		return LOCAL_LOCK_OWNED;
	return got == LOCAL_LOCK_VOID ? LOCAL_LOCK_VOID : LOCAL_LOCK_NOT;
}

/* The key goes first here, so that nothing has changed if a waiter keeps it from being freed at once. */
bool file_warm_release(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	struct paxshm_lock_handle *second = x->second;
	struct paxshm_session *s = l->session;
	bool is_exclusive = l->mode == PAXSHM_EX;

	if (unlikely(x->range.holds || x->link || session_ended(s) ||
		     !lease_valid_by_second(s->tables, l->incarnation, lease_second()) ||
		     !(is_exclusive ? local_lock_free_gate(l) : l->note && second->note))) {
		bias_leave(&l->bias);
		return false;
	}
	atom_store_relaxed(&x->keys, 0u);
	atom_store_release(&l->depth, 0u);
	if (unlikely(!is_exclusive)) {
		uint32_t gates[] = { local_share_leave(second), local_share_leave(l) };

		bias_leave(&l->bias);
		for (size_t i = 0; i < ARRAY_LEN(gates); i++)
			call_report_gate(s, gates[i], (struct wait_limit){ .deadline_ns = NEVER });
	} else if (unlikely(!local_lock_free_gate(second))) {
		l->busy = true;
		bias_leave(&l->bias);
		lock_put_key(second, false);
		handle_leave(l, false);
	} else {
		bias_leave(&l->bias);
	}
	return true;
}
