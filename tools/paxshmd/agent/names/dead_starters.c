/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dead_starters: a pool's voter removes the names of starters that have died.
 *
 * An owner-died flag keeps a name's row. In a pool, a starter's name contains its host's id and rarely recurs, so each
 * killed task would leave two rows, which every later join must fetch. EXPIRE_DEATHS would also drop the flags and the
 * recorded stops of users' names. So the voter acquires and releases each such name, as any host may.
 *
 * A starter that wants the name meanwhile waits in its queue. If the voter ends before the release, its successor ends
 * that incarnation at once, and finds the name flagged again.
 */
#include "lib/convention/starter_name.h"
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

#define NAMES_A_SECOND 128u /* each guest receives two commands for each */

/* Tries to acquire the name. No program waits for it here, so name_settle() releases it at once, and settle_release()
 * clears its flag. A name that was stopped is skipped, because every RELEASE keeps the record of a stop. */
static bool remove_if_starter(struct agent *a, uint32_t row)
{
	uint8_t key[KEY_MAX];
	uint32_t len = table_key(&a->names->table, row, key), i;

	if (!starter_name_is_of_host(key, len) || names_published(a->names, row)->reason == -ESHUTDOWN ||
	    host_lock_find(a, true, key, len) || !(i = host_lock_get(a, true, key, len)))
		return false;
	settle_acquire(a, i, &(struct command){ .kind = COMMAND_ACQUIRE });
	settle_and_commit(a, i);
	return true;
}

/* This needs no timer, because the voter wakes for its heartbeats. */
void dead_starters_tick(struct agent *a)
{
	const struct tables *t = &a->names->table;
	uint32_t row = t->agreed.died_head;

	if (!a->config.has_journal || !row || a->now_ns < a->dead_starters_ns || !leases_allow_grants(a))
		return;
	a->dead_starters_ns = a->now_ns + NS_PER_S;
	for (unsigned n = 0; row && n < NAMES_A_SECOND && commands_room(a); row = tables_row(t, row)->died_younger)
		n += remove_if_starter(a, row);
}
