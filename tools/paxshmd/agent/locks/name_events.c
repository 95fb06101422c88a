/* SPDX-License-Identifier: Apache-2.0 */
/* name_events: what a command about a name, applied or refused, changes on this host. */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"

/* A sweep ended delegations in these rows. A row that was removed since was free before. */
static void swept(struct agent *a, uint32_t row)
{
	uint32_t end = MIN(a->names->table.agreed.rows_high, row + SWEEP_ROWS - 1);

	for (; row <= end; row++) {
		uint8_t key[KEY_MAX];
		uint32_t len = table_key(&a->names->table, row, key), i = len ? host_lock_find(a, true, key, len) : 0;

		if (i && host_lock_of(a, i)->watches)
			settle_lock(a, i);
	}
}

void name_wake_holder(struct agent *a, uint32_t i)
{
	const struct host_lock *l = &a->state.locks[i];
	struct agent_action *stop = l->sharers ? agent_act(a, ACTION_STOP) : NULL;

	if (stop) /* else the program finds out with its next report */
		stop->slot = request_of(a, l->sharers)->session;
}

/* Its holder looks at the row; whoever only waits is refused, unless he is to take over. */
static void stopped(struct agent *a, uint32_t i, bool next)
{
	struct host_lock *l = host_lock_of(a, i);

	name_wake_holder(a, i);
	if (l->head && !next)
		CHANGE(l->stopped, 1);
}

void names_changed(struct agent *a, const struct command *c)
{
	uint32_t i = c->key_len ? host_lock_find(a, true, c->key, c->key_len) : 0;

	if (c->kind == COMMAND_SWEEP && !MUTANT(WATCHERS_UNTOLD))
		swept(a, c->row);
	if (!i)
		return;
	if (c->kind == COMMAND_STOP)
		stopped(a, i, c->flags & COMMAND_NEXT);
	settle_lock(a, i);
}
