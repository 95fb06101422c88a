/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_lock: the warm acquire: acquires and releases a lock that this host holds, without the agent, the mutex or a
 * system call.
 *
 * Each lock that a host holds has a gate (shm/gate/gate.h): a word in shared memory that names the session which owns
 * the lock, or 0.
 *
 *   local_lock_acquire()   enter the handle (bias.h) → swap the word from 0 to this session → is it valid? → leave
 *   local_lock_release()   enter the handle → is the lease valid? → swap the word back to 0 → leave
 *
 * An acquisition is valid if the gate still serves the key, the token lies in the range of the delegation, and the
 * host's lease is valid in the incarnation in which the word was swapped. An invalid one is given back to the agent
 * instead of being released, so that the next owner still learns that the last one died.
 *
 * Each test that leaves the fast path has its own unlikely(). The compiler then lays the path out without taken jumps,
 * which cost more than the tests.
 *
 * Shared locks have a path of their own: local_share.h. lock.c handles everything else: several threads with one
 * handle, waiting, and locks that this host does not hold.
 */
#ifndef PAXSHM_LIB_KEY_LOCAL_LOCK_H
#define PAXSHM_LIB_KEY_LOCAL_LOCK_H

#include "lib/file_lock/file_cache.h"
#include "lib/session/session.h"
#include "shm/gate/lease_check.h"
#include "shm/token.h"

#define ALWAYS_INLINE static inline __attribute__((always_inline))

enum local_lock {
	LOCAL_LOCK_OWNED,
	LOCAL_LOCK_NOT,  /* nothing has changed: take another path */
	LOCAL_LOCK_VOID, /* the acquisition was not valid: only the agent can grant the lock */
};

/* ---- rare steps, not inlined: local_lock.c ---- */

/* Updates the gate's statistics for status output: the time of the acquisition, and the count of hand-overs. */
void local_lock_show(struct paxshm_lock_handle *l, uint64_t second);

/* Checks the lease against all clocks. The fast path needs this once in each second, and near the end of the lease. */
bool local_lock_lease_valid(struct paxshm_lock_handle *l);

/* These acquire once more, or release once, a lock that the handle already holds. Both leave the handle, and return
 * false if the caller must take the slow path. */
bool local_lock_reenter(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant);
bool local_lock_release_once(struct paxshm_lock_handle *l);

/* Completes the handle's first acquisition in a delegation, and leaves the handle. Returns LOCAL_LOCK_OWNED. */
enum local_lock local_lock_first(struct paxshm_lock_handle *l, struct paxshm_grant *grant);

/* Leaves the handle and gives back what it acquired. */
void local_lock_give_back(struct paxshm_lock_handle *l);

/* Call this before a release. If others are waiting, it makes the handle's next acquire join their queue. */
void local_lock_note_queue(struct paxshm_lock_handle *l);

/* Hands the lock to the only waiter, if that waiter is spinning on the gate's word. Otherwise it notes whether there is
 * a queue, and returns false. */
bool local_lock_hand_over(struct paxshm_lock_handle *l);

/* ---- the gate of a key ---- */

/* local_lock_set_gate() stores the gate that serves the key, or 0 for unknown. local_lock_find() looks the gate up in
 * the tables, and returns false if this host has none for the key. */
void local_lock_set_gate(struct paxshm_lock_handle *l, uint32_t gate, uint32_t serial);
bool local_lock_find(struct paxshm_lock_handle *l);

/* ---- acquire ---- */

/* Whether the handle knows the gate that serves its key. */
static inline bool local_lock_known(const struct paxshm_lock_handle *l)
{
	return l->terms && !unlikely(atom_load_acquire(&l->terms->serial) != l->serial);
}

/* These skip a store that would change nothing, because the release's compare-and-swap waits for all earlier stores. */
static inline void update_u32(uint32_t *at, uint32_t value)
{
	if (unlikely(atom_load_relaxed(at) != value))
		atom_store_relaxed(at, value);
}

static inline void update_u64(uint64_t *at, uint64_t value)
{
	if (unlikely(atom_load_relaxed(at) != value))
		atom_store_relaxed(at, value);
}

/* Records the acquisition in the handle, after (slot, count) was written into the gate's word. Returns whether the
 * acquisition is valid. */
ALWAYS_INLINE bool local_lock_confirm(struct paxshm_lock_handle *l, uint32_t count, bool died, uint64_t incarnation)
{
	if (unlikely(l->died != died))
		l->died = died;
	update_u32(&l->mode, PAXSHM_EX);
	update_u64(&l->incarnation, incarnation);
	atom_store_relaxed(&l->gate_count, count);
	uint64_t second = lease_second();
	/* The fields are read after the call of lease_second(), because each value kept across a call costs a store. */
	struct paxshm_session *s = l->session;
	const struct gate_terms *terms = l->terms;
	uint32_t nth = token_gate_index(terms, atom_load_relaxed(&l->gate_count));

	incarnation = atom_load_relaxed(&l->incarnation);
	atom_store_relaxed(&l->token, token_after(atom_load_acquire(&terms->base), nth));
	if (unlikely(atom_load_acquire(&terms->serial) != l->serial) ||
	    unlikely(nth >= atom_load_acquire(&terms->range)) ||
	    unlikely(atom_load_acquire(&terms->incarnation) != incarnation) || session_ended(s))
		return false;
	if (unlikely(!lease_valid_at_once(s->tables, incarnation, second, &s->agreed)))
		return local_lock_lease_valid(l);
	/* This happens only once a second, because a waiter may be spinning on the gate's cache line. */
	if (unlikely(l->shown != second))
		local_lock_show(l, second);
	return true;
}

/* One attempt to take the gate that the handle knows. The caller is alone in the handle. */
ALWAYS_INLINE enum local_lock local_lock_take(struct paxshm_lock_handle *l)
{
	const struct paxshm_session *s = l->session;
	/* The incarnation is read before the swap. If it is the same afterwards, it did not change in between. */
	uint64_t incarnation = atom_load_acquire(&s->tables->incarnation);
	uint32_t count;
	bool died;

	if (unlikely(!gate_take(l->gate_at, s->slot, &count, &died)))
		return LOCAL_LOCK_NOT;
	return local_lock_confirm(l, count, died, incarnation) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_VOID;
}

static inline void local_lock_describe(const struct paxshm_lock_handle *l, struct paxshm_grant *grant)
{
	grant->flags = l->died ? PAXSHM_OWNER_DIED : 0;
	grant->token = l->token;
	memset(grant->stamp_ns, 0, sizeof(grant->stamp_ns));
}

/* Tries a warm exclusive acquire. On success it fills in `grant`, which may be NULL. */
ALWAYS_INLINE enum local_lock local_lock_acquire(struct paxshm_lock_handle *l, struct paxshm_grant *grant)
{
	enum local_lock got = LOCAL_LOCK_NOT;

	if (!bias_enter(&l->bias))
		return LOCAL_LOCK_NOT;
	if (unlikely(atom_load_relaxed(&l->depth)))
		return local_lock_reenter(l, PAXSHM_EX, grant) ? LOCAL_LOCK_OWNED : LOCAL_LOCK_NOT;
	if (local_lock_known(l))
		got = local_lock_take(l);
	if (got == LOCAL_LOCK_VOID) {
		local_lock_give_back(l);
		return got;
	}
	if (got == LOCAL_LOCK_OWNED) {
		if (file_cache_refresh_is_due(l))
			return local_lock_first(l, grant);
		atom_store_release(&l->depth, 1u); /* pairs with the acquire in paxshm_lock_check() */
		if (grant)
			local_lock_describe(l, grant);
	}
	bias_leave(&l->bias);
	return got;
}

/* ---- release ---- */

/* Frees the gate or hands it to a waiter. Returns false if the handle still holds the lock. If the last release was a
 * hand-over, a hand-over is tried first, because a failed swap would take the gate's cache line away from the
 * waiter. */
ALWAYS_INLINE bool local_lock_free_gate(struct paxshm_lock_handle *l)
{
	if (unlikely(l->handed != 0) && local_lock_hand_over(l))
		return true;
	if (unlikely(!gate_free(l->gate_at, l->session->slot, l->gate_count)))
		return local_lock_hand_over(l);
	return true;
}

/* Performs the outermost release of an exclusive lock, and leaves the handle, which the caller has entered. Returns
 * false if nothing has changed and the caller must take the slow path. */
ALWAYS_INLINE bool local_lock_release(struct paxshm_lock_handle *l)
{
	uint64_t second = lease_second();
	/* Read after the call, for the reason given in local_lock_confirm(). */
	const struct paxshm_session *s = l->session;
	/* The lease is checked first. If it is valid and the word is still ours, nobody else has held the lock. */
	bool released = !session_ended(s) && lease_valid_by_second(s->tables, l->incarnation, second) &&
			local_lock_free_gate(l);

	if (released)
		atom_store_release(&l->depth, 0u);
	bias_leave(&l->bias);
	return released;
}

/* Releases a gate, with or without waiters. `count` identifies the acquisition, because another thread may already be
 * using the handle again. Returns 0, or -ESTALE if the lock was lost before. The caller does not hold the mutex. */
int local_lock_end(struct paxshm_session *s, uint32_t gate, uint32_t count);

#endif
