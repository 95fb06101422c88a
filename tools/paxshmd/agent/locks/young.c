/* SPDX-License-Identifier: Apache-2.0 */
/*
 * young: the queue of the newest host locks. While a table is filling up, idle.c evicts each one that leaves the queue
 * and was used only once.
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

static struct young_lock *entry_at(struct young *y, uint32_t position)
{
	return &y->locks[position % ARRAY_LEN(y->locks)];
}

void young_new_key(struct agent *a, uint32_t lock)
{
	struct young *y = &a->young;
	const struct host_lock *l = &a->state.locks[lock];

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
	*entry_at(y, y->end++) = (struct young_lock){ lock, fingerprint(l->hash) };
}

/* Begins to load what an eviction reads. The program has written the gate, perhaps on another core. */
static void prefetch(const struct agent *a, uint32_t lock)
{
	__builtin_prefetch(&a->state.locks[lock]);
	__builtin_prefetch((const char *)&a->state.locks[lock] + HOST_LOCK_HEAD - 1);
	__builtin_prefetch(&a->gates.gates[lock]);
	__builtin_prefetch(tables_terms(a->tables, lock));
	table_prefetch_row_at(a->tables, a->granted_rows[lock]);
}

uint32_t young_take(struct agent *a, bool is_needed)
{
	struct young *y = &a->young;

	while (y->end - y->first > YOUNG_LOCKS) {
		const struct young_lock *oldest = entry_at(y, y->first++);

		if (!is_needed || y->pause_keys)
			continue;
		prefetch(a, entry_at(y, y->first + 1)->lock);
		if (fingerprint(a->state.locks[oldest->lock].hash) == oldest->fingerprint) /* It has the same key. */
			return oldest->lock;
	}
	return 0;
}

void young_evicted(struct agent *a, uint64_t hash)
{
	if (++a->young.evictions % SAMPLE_EVERY == 0)
		*sample_of(&a->young, hash) = fingerprint(hash);
}
