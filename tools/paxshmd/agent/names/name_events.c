/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_events: what a command about a name changes on this host, when it is applied or skipped by a snapshot.
 *
 * A stop for all refuses the waiters of every host. When the stopped program has ended, the name's row no longer shows
 * the stop, so a host that catches up by a snapshot finds it in two other ways:
 *   - The stop has emptied the name's queue, and the host is neither queued nor the holder.
 *   - The host had the name, and has released it. The tables say whether that RELEASE ended a stopped delegation.
 */
#include "tools/paxshmd/agent/internal.h"

/* Settles the watched names in the rows of a SWEEP, which may have ended their delegations. A row that has been removed
 * was already free, so its watchers have nothing to learn. */
static void swept(struct agent *a, uint32_t row)
{
	uint32_t end = MIN(a->names->table.agreed.rows_high, row + SWEEP_ROWS - 1);

	for (; row <= end; row++) {
		uint32_t i = host_lock_of_row(a, true, row);

		if (i && host_lock_of(a, i)->watches)
			settle_or_queue(a, i);
	}
}

static void wake_holder(struct agent *a, const struct host_lock *l)
{
	struct agent_action *stop = l->sharers ? agent_act(a, ACTION_STOP) : NULL;

	if (stop) /* otherwise the program finds out with its next report */
		stop->slot = request_of(a, l->sharers)->session;
}

static void refuse_waiters(struct agent *a, struct host_lock *l)
{
	if (l->head)
		CHANGE(l->stopped, 1);
}

/* Handles an applied STOP. The holder is woken, and reads the stop from the name's row. The waiters are refused, unless
 * one of them is to take over. */
static void stopped(struct agent *a, struct host_lock *l, uint8_t flags)
{
	wake_holder(a, l);
	if (!(flags & COMMAND_NEXT))
		refuse_waiters(a, l);
	if (flags & COMMAND_DISMISS && l->state == HOST_LOCK_ACQUIRING && l->queued)
		CHANGE(l->state, HOST_LOCK_NONE);
}

void names_changed(struct agent *a, const struct command *c, enum lock_outcome outcome)
{
	uint32_t i = c->key_len ? host_lock_find(a, true, c->key, c->key_len) : 0;

	if (c->kind == COMMAND_SWEEP)
		swept(a, c->row);
	if (!i)
		return;
	struct host_lock *l = host_lock_of(a, i);

	if (c->kind == COMMAND_STOP && outcome == LOCK_PUBLISHED)
		stopped(a, l, c->flags);
	if (l->releasing && c->host == a->config.self && c->number == l->release_number)
		CHANGE(l->releasing, 0);
	settle_or_queue(a, i);
}

/* Stops all names of this host locally. A STOP command would not do, because it either dismisses the waiters of other
 * jobs, or lets a waiter of this host take over. Holders are woken only on the first call, because a wake-up may send a
 * signal. A later holder is refused when it reports a start. */
void names_stop_own(struct agent *a)
{
	bool is_first = !a->names->stops_own;

	for (uint32_t i = 1; i <= a->state.header->locks_high; i++) {
		struct host_lock *l = &a->state.locks[i];

		if (!l->key_len || !l->name || (!l->sharers && !l->head))
			continue;
		atom_store_release(&a->names->stops_own, 1); /* pairs with the acquire in the library's wanted_to() */
		if (is_first)
			wake_holder(a, l);
		refuse_waiters(a, l);
		if (l->head) /* this function is called in each turn, and a queued lock keeps the agent awake */
			settle_or_queue(a, i);
		agent_commit(a);
	}
}

/* ---- snapshots ---- */

/* Refuses the waiters if a stop has emptied the queue. Otherwise the ACQUIRE found no room or the leader refused it,
 * and this host asks again. */
void name_not_queued(struct agent *a, uint32_t i)
{
	struct host_lock *l = host_lock_of(a, i);

	if (name_table_stop_met(a->names, a->config.self, l->number))
		refuse_waiters(a, l);
}

static void release_skipped(struct agent *a, struct host_lock *l)
{
	CHANGE(l->releasing, 0);
	if (name_table_stop_met(a->names, a->config.self, l->release_number))
		refuse_waiters(a, l);
}

/* Returns whether the name's queue shows if a stop concerns this host. A stop for all empties the queue, so a host that
 * is still in it came after the stop, and its waiters are not refused. */
static bool queue_decides(const struct agent *a, const struct host_lock *l)
{
	return tables_level(a->tables) >= LEVEL_EXPIRY && l->state == HOST_LOCK_ACQUIRING && l->queued &&
	       host_lock_value(a, l).host != a->config.self;
}

void name_snapshot_installed(struct agent *a, uint32_t i, uint64_t last_number)
{
	const struct name_row *p = name_published(a, i);
	struct host_lock *l = host_lock_of(a, i);

	name_show_holder(a, i);
	name_answers_installed(a, i, last_number);
	if (l->releasing && l->release_number <= last_number)
		release_skipped(a, l);
	if (p && p->state == NAME_STOPPING && !queue_decides(a, l))
		refuse_waiters(a, l);
	if (p && p->state >= NAME_STOPPING) /* the agent that applied the STOP may have died before it told anybody */
		wake_holder(a, l);
}
