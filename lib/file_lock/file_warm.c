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

/* Finishes what take() has begun, outside the bias, because it may have to wait for room in the ring. It releases the
 * key unless the caller `keeps` it, and reports the gate to the agent if take() has asked for that. */
static void settle(struct paxshm_lock_handle *l, enum local_lock got, uint32_t gate, bool keeps)
{
	l->died |= got == LOCAL_LOCK_VOID; /* so it goes back to the agent */
	if (got != LOCAL_LOCK_NOT && !keeps)
		lock_put_key(l, true);
	call_report_gate(l->session, gate, (struct wait_limit){ .deadline_ns = 0 });
}

/* Returns whether the cache is still valid for a handle that has just taken both keys. A holder at another path of this
 * host would have changed the lead of the second gate's count. */
ALWAYS_INLINE bool is_cache_valid(const struct paxshm_lock_handle *l, const struct file_exclusion *x,
				  const struct paxshm_lock_handle *second, uint32_t mode)
{
	if (file_cache_refresh_is_due(l) || file_cache_refresh_is_due(second))
		return false;
	return mode != PAXSHM_EX || second->gate_count - l->gate_count == x->lead;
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
	bool owned = also == LOCAL_LOCK_OWNED && is_cache_valid(l, x, second, mode);

	if (owned) {
		atom_store_relaxed(&x->keys, 2u);
		if (unlikely(second->died))
			l->died = true;
		if (grant)
			local_lock_describe(l, grant);
	}
	bool must_settle = !owned || gates[0] || gates[1];

	if (!unlikely(must_settle)) {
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

/* Returns whether the handle has only its two keys, and a lease under which it can release them at their gates. */
ALWAYS_INLINE bool can_release_at_gates(const struct paxshm_lock_handle *l, struct paxshm_session *s)
{
	if (unlikely(l->file->range.holds || l->file->link || session_ended(s)))
		return false;
	return lease_valid_by_second(s->tables, l->incarnation, lease_second());
}

/* Begins the release: it frees the gate of an exclusive holder's own key. A reader's shares are left later, which
 * cannot fail if both are noted. Returns false if nothing has changed, and the slow path must do the release. */
ALWAYS_INLINE bool begin_release(struct paxshm_lock_handle *l, const struct paxshm_lock_handle *second,
				 bool is_exclusive)
{
	if (is_exclusive)
		return local_lock_free_gate(l);
	return l->note && second->note;
}

/* Unlike the slow path, this releases the handle's own key first. So nothing has changed yet if a waiter keeps that key
 * from being freed at once. */
bool file_warm_release(struct paxshm_lock_handle *l)
{
	struct file_exclusion *x = l->file;
	struct paxshm_lock_handle *second = x->second;
	struct paxshm_session *s = l->session;
	bool is_exclusive = l->mode == PAXSHM_EX;

	if (unlikely(!can_release_at_gates(l, s) || !begin_release(l, second, is_exclusive))) {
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
