/* SPDX-License-Identifier: Apache-2.0 */
/*
 * second_key: a program that locks a file acquires two keys in turn (lib/locks/file_exclusion.h). In a pool each would
 * wait for a sync of its own. So the agent tries for the second key when the first is requested, keeps it for as long
 * as the first (reuse.c), and releases both together (settle.c).
 *
 * The second key arrives idle, so another host can still take it. A pair is not agent state: if it is forgotten, the
 * two keys are ordinary locks.
 */
#include "lib/file/file_key.h"
#include "tools/paxshmd/agent/internal.h"

static bool names_second_key(const struct ring_request *r, uint8_t ret_key[PLACE_KEY_LEN])
{
	if (!r->partner || r->op != REQUEST_ACQUIRE || r->flags & REQUEST_NAME || key_is_of_place(r->key, r->key_len))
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

uint32_t second_key_to_fetch(struct agent *a, const struct ring_request *r)
{
	uint8_t key[PLACE_KEY_LEN];

	if (!names_second_key(r, key) || snapshot_installing(a) || !commands_room(a) || a->quorum.none ||
	    capacity_short(a, a->tables) || capacity_host_locks_short(a) || !is_free(a, r))
		return 0;
	uint32_t i = host_lock_find(a, false, key, sizeof(key)) ?: host_lock_new(a, false, key, sizeof(key));
	const struct host_lock *l = i ? host_lock_of(a, i) : NULL;

	return l && l->state == HOST_LOCK_NONE && !l->head && !l->limit ? i : 0;
}

void second_key_pair(struct agent *a, uint32_t i, const struct ring_request *r)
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
