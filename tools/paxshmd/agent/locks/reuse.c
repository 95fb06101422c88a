/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reuse: whether this host should keep a lock that none of its processes uses.
 *
 * Keeping it saves a request to the cluster at the next use here, and costs another host that wants the lock a wait. A
 * two-bit counter for each key (by its hash) predicts which it will be, as branch predictors do (Smith, "A study of
 * branch prediction strategies", 1981, strategy 7): one less when a delegation is revoked after at most one use, one
 * more when the lock was used again, or when this host asks for it again and no other host did in between.
 */
#include "tools/paxshmd/agent/internal.h"

#define COUNTER_MAX 3u  /* counted down, so that zeroed memory means "keep" */
#define COUNTER_KEEP 1u /* up to here */
#define WANTED_SINCE 4u /* flag: another host asked for it since this one had it */

static uint8_t *counter_of(const struct agent *a, uint64_t hash)
{
	return &a->reuse.counter[hash_mix(hash) & (REUSE_SLOTS - 1)];
}

static void learn(const struct agent *a, const struct host_lock *l, bool paid)
{
	uint8_t *c = counter_of(a, l->hash);

	if (paid && (*c & COUNTER_MAX) > 0)
		--*c;
	else if (!paid && (*c & COUNTER_MAX) < COUNTER_MAX)
		++*c;
}

bool reuse_keep_pays(const struct agent *a, const struct host_lock *l)
{
	return a->config.keep_ns && (*counter_of(a, l->hash) & COUNTER_MAX) <= COUNTER_KEEP;
}

void reuse_wanted_elsewhere(struct agent *a, uint64_t hash)
{
	*counter_of(a, hash) |= WANTED_SINCE;
}

void reuse_delegated(struct agent *a, const struct host_lock *l)
{
	uint8_t *c = counter_of(a, l->hash);

	if (!(*c & WANTED_SINCE))
		learn(a, l, true);
	*c &= (uint8_t)~WANTED_SINCE;
}

void reuse_released(struct agent *a, const struct host_lock *l, bool used_again, bool revoked)
{
	if (used_again || revoked)
		learn(a, l, used_again);
	if ((*counter_of(a, l->hash) & COUNTER_MAX) > COUNTER_KEEP)
		held_push_all(a); /* another host is expected to ask next, and shall find the lock free */
}

bool reuse_unused_since(struct agent *a, uint32_t i)
{
	const struct host_lock *l = &a->state.locks[i];
	uint32_t shared = l->shared_tokens + share_drawn(atom_load_relaxed(&a->gates.gates[i].share));
	uint32_t count = l->mode == LOCK_MODE_PR ? shared : gate_count(gate_word_of(a, i));
	bool unused = count == a->reuse.last_count[i];

	a->reuse.last_count[i] = count;
	return unused;
}

void reuse_new_key(struct agent *a, uint32_t i)
{
	a->reuse.last_count[i] = 0;
}
