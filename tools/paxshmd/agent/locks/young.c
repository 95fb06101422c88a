/* SPDX-License-Identifier: Apache-2.0 */
/*
 * young: while a table is filling up, each new key evicts a lock that came shortly before and was used only once.
 *
 * The next new key gets the host lock, row and cell that were just freed. So a stream of keys that are used once stays
 * in the processor's cache, and does not displace older locks. The clock sweep of idle.c would evict each of them long
 * after its memory has left the cache. This is the small queue of S3-FIFO (Yang et al., "FIFO queues are all you need
 * for cache eviction", 2023).
 *
 * A program may also loop over more keys than the queue holds. So a sample of the evicted keys is remembered, and when
 * one of them returns, this eviction pauses for as many new keys as the table has rows.
 *
 * None of this is agent state, and it only chooses among the idle locks, which a host may release at any time.
 */
#include "tools/paxshmd/agent/internal.h"

#define SAMPLE_EVERY 32u /* of so many evicted keys, one is remembered */

static uint32_t *sample_of(struct young *y, uint64_t hash)
{
	return &y->evicted[hash % YOUNG_SAMPLES];
}

static uint32_t fingerprint(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1; /* An unused sample is 0. */
}

void young_new_key(struct agent *a, uint32_t lock)
{
	struct young *y = &a->young;
	const struct host_lock *l = host_lock_of(a, lock);

	if (l->name)
		return;
	if (*sample_of(y, l->hash) == fingerprint(l->hash)) {
		*sample_of(y, l->hash) = 0;
		y->pause_keys = a->tables->n_rows;
	} else if (y->pause_keys) {
		y->pause_keys--;
	}
	if (y->end - y->first == ARRAY_LEN(y->locks))
		y->first++;
	y->locks[y->end++ % ARRAY_LEN(y->locks)] = lock;
}

static uint32_t lock_at(const struct young *y, uint32_t position)
{
	return y->locks[position % ARRAY_LEN(y->locks)];
}

/* Begins to load what the next evictions read. The program has written the gate, perhaps on another core. */
static void prefetch(const struct agent *a, uint32_t lock)
{
	__builtin_prefetch(&a->state.locks[lock]);
	__builtin_prefetch((const char *)&a->state.locks[lock] + HOST_LOCK_HEAD - 1);
	__builtin_prefetch(&a->gates.gates[lock]);
	__builtin_prefetch(gate_terms_of(a, lock));
	table_prefetch_row_at(a->tables, a->granted_rows[lock]);
}

/* The host lock may have got another key since it entered the queue. That key is younger still. */
static bool is_dispensable(const struct agent *a, uint32_t lock)
{
	const struct host_lock *l = &a->state.locks[lock];

	return host_lock_is_idle(a, lock) && !a->is_awaited[lock] && !reuse_used_again(a, l) &&
	       capacity_filling(a) & capacity_taken_by(l);
}

void young_evict(struct agent *a)
{
	struct young *y = &a->young;

	if (y->end - y->first > YOUNG_LOCKS && (y->pause_keys || !a->config.keep_ns || !capacity_filling(a)))
		y->first = y->end - YOUNG_LOCKS;
	for (; y->end - y->first > YOUNG_LOCKS && commands_room(a); y->first++) {
		uint32_t lock = lock_at(y, y->first);
		uint64_t hash = a->state.locks[lock].hash;

		prefetch(a, lock_at(y, y->first + 2));
		if (is_dispensable(a, lock) && idle_release_now(a, lock) && ++y->evictions % SAMPLE_EVERY == 0)
			*sample_of(y, hash) = fingerprint(hash);
		agent_commit(a);
	}
}
