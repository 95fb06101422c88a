/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fetch: tries for free locks that a program is about to request. In a pool, each would otherwise wait for a sync of
 * its own.
 *
 *   - A program that takes several locks announces them (lib/locks/lock_many.c). Each waits for its request
 *     (settle.c), or until it is evicted as any idle lock is (idle.c).
 *   - A program that locks a file acquires two keys in turn (lib/file_lock/file_sequence.h). The agent fetches the
 *     second key with the first, keeps it for as long (reuse.c), and releases both together (settle.c).
 *
 * A fetched lock arrives idle, so another host can still take it, and programs still acquire in the same order. None
 * of this is agent state: if it is forgotten, the keys are ordinary locks.
 */
#include "lib/file/file_key.h"
#include "tools/paxshmd/agent/internal.h"

static bool names_second_key(const struct ring_request *r, uint8_t ret_key[PLACE_KEY_LEN])
{
	if (!r->partner || r->op == REQUEST_PERMIT || r->flags & REQUEST_NAME || key_is_of_place(r->key, r->key_len))
		return false;
	file_key_of_place(r->partner, ret_key);
	return true;
}

/* A host that must wait for the first key would take the second from the one that is about to use it. */
static bool is_free(const struct agent *a, const struct ring_request *r)
{
	uint32_t i = host_lock_find(a, false, r->key, r->key_len);
	struct lock_value v;

	if (i && a->state.locks[i].state != HOST_LOCK_NONE)
		return false;
	return table_read(a->tables, r->key, r->key_len, &v) == 0 || !v.delegation ||
	       (!v.waiting && (v.mode == LOCK_MODE_PR ? r->mode == LOCK_MODE_PR : v.host == a->config.self));
}

static void fetch(struct agent *a, const struct ring_request *r, const uint8_t *key, uint32_t len)
{
	uint32_t i = host_lock_get(a, false, key, len);
	const struct host_lock *l = i ? host_lock_of(a, i) : NULL;

	if (!l || l->state != HOST_LOCK_NONE || l->head || l->limit)
		return;
	a->is_awaited[i] = key == r->key;
	if (a->is_awaited[i])
		fetch_pair_keys(a, i, r);
	(void)settle_acquire(a, i, &(struct command){ .kind = COMMAND_ACQUIRE, .mode = r->mode });
	settle_or_queue(a, i);
}

/* A host that keeps no idle locks would never evict an announced one. */
void fetch_for(struct agent *a, const struct ring_request *r)
{
	uint8_t second[PLACE_KEY_LEN];
	bool is_announced = r->op == REQUEST_FETCH, has_second = names_second_key(r, second);

	if ((is_announced ? !a->config.keep_ns : !has_second) || (r->mode && !lock_access_valid(r->mode, 0)) ||
	    snapshot_installing(a) || !commands_room(a) || a->quorum.none || capacity_short(a, a->tables) ||
	    capacity_host_locks_short(a) || !is_free(a, r))
		return;
	if (has_second)
		fetch(a, r, second, sizeof(second));
	if (is_announced)
		fetch(a, r, r->key, r->key_len);
}

void fetch_pair_keys(struct agent *a, uint32_t i, const struct ring_request *r)
{
	uint8_t key[PLACE_KEY_LEN];
	uint64_t other = names_second_key(r, key)              ? host_lock_find(a, false, key, sizeof(key))
			 : key_is_of_place(r->key, r->key_len) ? r->partner
							       : 0;

	if (!other || other == i || other > a->state.header->locks_high)
		return;
	a->partners[i] = (uint32_t)other;
	a->partners[other] = i;
}
