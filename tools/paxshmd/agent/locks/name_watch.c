/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Programs that wait for a name to change. A program read the name from shared memory and says what it saw; it is
 * answered as soon as the name is something else, and then reads again. Each comparison is with the table itself, so
 * nothing is missed that happens before the request arrives, during a restart, or within a snapshot.
 */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"

#include <errno.h>

static uint64_t version(const struct agent *a, uint32_t i)
{
	uint32_t row = host_lock_row(a, &a->state.locks[i]);
	struct lock_value v = row ? table_value(&a->names->table, row) : (struct lock_value){ 0 };

	return row ? name_version(&v, names_published(a->names, row)) : 0;
}

/* False: the rest needs another group of changes. */
static bool answer_watches(struct agent *a, uint32_t i)
{
	uint64_t now = version(a, i);
	uint32_t next;

	for (uint32_t w = host_lock_of(a, i)->watches; w; w = next) {
		const struct request *r = request_of(a, w);

		next = r->next;
		if (r->state != REQUEST_WATCHING || r->number == now)
			continue;
		if (!requests_group_has_room(a))
			return false;
		request_answer(a, w, 0, NULL);
	}
	return true;
}

static bool refuse_stopped(struct agent *a, uint32_t i)
{
	if (!requests_refuse(a, i, 0, -ESHUTDOWN, NULL))
		return false;
	CHANGE(host_lock_of(a, i)->stopped, 0);
	return true;
}

bool name_tell(struct agent *a, uint32_t i)
{
	const struct host_lock *l = host_lock_of(a, i);

	return (!l->stopped || refuse_stopped(a, i)) && (!l->watches || answer_watches(a, i));
}

/* ---- what changes names ---- */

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
