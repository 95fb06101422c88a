/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The agent owns the gate of a shared lock. Its holders are requests in persistent state (REQUEST_SHARING), so a
 * successor can count them after any death.
 *
 * Nobody overtakes a waiter that wants the lock exclusively. Requests are granted in their order up to the first that
 * does not fit, or that is younger than a waiter at the gate, or than another host that waits (which does not fit, or it
 * would share the lock). When the last holder has released, the lock goes back to the cluster and is requested anew in the
 * mode that the next waiter wants.
 */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"

#include <errno.h>

static bool fits(const struct request *r)
{
	return lock_fits((struct lock_access){ .mode = LOCK_MODE_PR }, 0, request_access(r));
}

static bool may_share(struct agent *a, uint32_t i)
{
	const struct host_lock *l = host_lock_of(a, i);
	const struct request *r = l->head ? request_of(a, l->head) : NULL;
	uint64_t since_ns = r ? agent_monotonic_ns(a, r->since_ns) : 0;
	uint32_t record = gate_oldest_waiter(a, i);

	if (!r || !fits(r) || l->shared_tokens == LOCK_SHARED_RANGE)
		return false;
	if (record && atom_load_relaxed(&a->gates.records[record].since_ns) < since_ns &&
	    !MUTANT(READER_PASSES_LOCAL_WRITER))
		return false;
	return !l->remote_since_ns || !l->shared_tokens || since_ns <= l->remote_since_ns ||
	       MUTANT(READER_PASSES_REMOTE_WRITER);
}

static void grant_oldest(struct agent *a, uint32_t i)
{
	struct host_lock *l = host_lock_of(a, i);
	uint32_t first = l->head;
	struct ring_completion completion = { 0 };
	struct request *r = request_of(a, first);

	request_unlink(a, first);
	request_share(a, first);
	CHANGE(r->token, l->base + l->shared_tokens);
	CHANGE(l->shared_tokens, l->shared_tokens + 1);
	completion.claim = (uint64_t)r->gen << 32 | first;
	completion.token = r->token;
	completion.flags = gate_flags(gate_word_of(a, i)) & GATE_DIED ? COMPLETION_DIED : 0;
	a->tables->grants++;
	tally_add(a, i, 1);
	request_complete(a, first, &completion);
	agent_commit(a);
}

/* A try that does not fit does not wait, so it must not stop shared requests behind it. */
static bool oldest_tries_in_vain(struct agent *a, uint32_t i)
{
	const struct host_lock *l = host_lock_of(a, i);

	return l->sharers && l->head && !fits(request_of(a, l->head)) && request_of(a, l->head)->flags & REQUEST_TRY;
}

static void refuse_oldest(struct agent *a, uint32_t i)
{
	struct holder holder = shared_holder(a, i);

	request_answer(a, host_lock_of(a, i)->head, -EBUSY, &holder);
	agent_commit(a);
}

/* Some hold it, and nobody else may join them now. */
static enum settled settle_held(struct agent *a, uint32_t i)
{
	struct holder holder = shared_holder(a, i);
	bool all_told = requests_refuse(a, i, REQUEST_TRY, -EBUSY, &holder);

	agent_commit(a);
	if (!all_told)
		return SETTLE_NEXT_TURN;
	/* A waiter at the gate may leave or die without a message: then those behind it may share the lock. */
	return host_lock_of(a, i)->head && gate_has_waiters(a, i) ? SETTLE_AFTER_PAUSE : SETTLED;
}

enum settled shared_settle(struct agent *a, uint32_t i)
{
	struct host_lock *l = host_lock_of(a, i);

	delegation_note_remote_waiters(a, i);
	agent_commit(a);
	if (!leases_allow_grants(a) && !MUTANT(SHARE_WITHOUT_LEASE))
		return SETTLED; /* a renewed lease settles all locks */
	for (unsigned n = 0; may_share(a, i) || oldest_tries_in_vain(a, i); n++) {
		if (n == GROUP_REQUESTS) /* other locks have their turn */
			return SETTLE_NEXT_TURN;
		if (oldest_tries_in_vain(a, i))
			refuse_oldest(a, i);
		else
			grant_oldest(a, i);
	}
	if (l->sharers && !(MUTANT(RELEASE_WHILE_SHARED) && l->remote_since_ns))
		return settle_held(a, i);
	if (!l->head && !gate_has_waiters(a, i) && !l->remote_since_ns && !l->release_unused && reuse_keep_pays(a, l))
		return SETTLED;
	return SETTLE_RELEASE;
}
