/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capacity: which parts of the cluster's tables are nearly full ("short"). Every host sees that in its own copy, so no
 * message has to ask for room. Each host releases its idle locks (idle.c), and the leader frees the entries that belong
 * to no living host (expiry.c).
 *
 * A part is short while less than an eighth of it is free. New values may use only half of the cells. So for a while
 * after a value was refused, the eighth is measured against that half.
 */
#include "lib/job/advice.h"
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define FULL_SAID_NS (60 * NS_PER_S)
#define ASKS_AGAIN_NS (3 * NS_PER_S) /* a host that waits for room repeats its ACQUIRE within this time */

/* Returns how many of `used` entries must be freed so that an eighth of `of`, and at least `least`, is free. */
static uint32_t excess(uint32_t used, uint32_t of, uint32_t least)
{
	uint32_t allowed = of - MIN(of, MAX(of / 8, least));

	return used - MIN(used, allowed);
}

static bool value_was_refused(const struct agent *a)
{
	return a->now_ns < a->capacity.value_until_ns;
}

uint32_t capacity_excess_cells(const struct agent *a, const struct tables *t)
{
	uint32_t of = t == a->tables && value_was_refused(a) ? value_table_cells_max(t) : t->n_cells;

	return excess(t->agreed.cells_used, of, KEY_CELLS);
}

unsigned capacity_short(const struct agent *a, const struct tables *t)
{
	return (excess(t->agreed.rows_used, t->n_rows, 1) ? CAPACITY_ROWS : 0) |
	       (capacity_excess_cells(a, t) ? CAPACITY_CELLS : 0) |
	       (excess(t->agreed.waits_used, t->n_waits, 1) ? CAPACITY_WAITS : 0);
}

bool capacity_host_locks_short(const struct agent *a)
{
	return excess(a->state.header->locks_used, a->state.header->n_requests, 1) != 0;
}

static bool is_filling(uint32_t used, uint32_t of)
{
	return used > of - of / 4;
}

unsigned capacity_filling(const struct agent *a)
{
	const struct tables *t = a->tables;
	bool rows = is_filling(t->agreed.rows_used, t->n_rows) ||
		    is_filling(a->state.header->locks_used, a->state.header->n_requests);

	return (rows ? CAPACITY_ROWS : 0) | (is_filling(t->agreed.cells_used, t->n_cells) ? CAPACITY_CELLS : 0) |
	       (is_filling(t->agreed.waits_used, t->n_waits) ? CAPACITY_WAITS : 0);
}

unsigned capacity_taken_by(const struct host_lock *l)
{
	return CAPACITY_ROWS | (key_cells(l->key_len) ? CAPACITY_CELLS : 0) |
	       (l->mode == LOCK_MODE_PR ? CAPACITY_WAITS : 0);
}

void capacity_value_refused(struct agent *a)
{
	if (!capacity_value_waited_ns(a))
		a->capacity.value_since_ns = a->now_ns;
	a->capacity.value_until_ns = a->now_ns + CAPACITY_PATIENCE_NS;
}

void capacity_check_value(struct agent *a)
{
	if (!value_was_refused(a) || a->tables->agreed.cells_used < value_table_cells_max(a->tables))
		a->capacity.value_since_ns = 0;
}

uint64_t capacity_value_waited_ns(const struct agent *a)
{
	return a->capacity.value_since_ns && value_was_refused(a) ? a->now_ns - a->capacity.value_since_ns : 0;
}

void capacity_note_acquire(struct agent *a, const struct command *c, enum lock_outcome outcome)
{
	a->capacity.waits_until_ns[c->host] =
		outcome == LOCK_FULL && !(c->flags & COMMAND_TRY) ? a->now_ns + ASKS_AGAIN_NS : 0;
}

static bool holds_any_lock(const struct agent *a)
{
	for (uint32_t i = 1; i <= a->state.header->locks_high; i++)
		if (a->state.locks[i].key_len && !a->state.locks[i].name && host_lock_is_here(&a->state.locks[i]))
			return true;
	return false;
}

/* Waiting does not help if values and the locks of stuck hosts make the table nearly full by themselves. This host is
 * stuck, and so is each that waits for a lock of a stuck one. Hosts that hold locks and all wait for room would wait
 * for ever, so the one with the highest id counts the others as stuck. A pool has enough cells for all its rows. */
bool capacity_wait_helps(const struct agent *a)
{
	const struct tables *t = a->tables;
	bool is_stuck[HOSTS_MAX] = { 0 }, holds_any = holds_any_lock(a), has_found_more;
	uint32_t rows, waits;

	for (uint16_t host = 1; holds_any && host < a->config.self; host++)
		is_stuck[host] = a->now_ns < a->capacity.waits_until_ns[host];
	is_stuck[a->config.self] = true;
	do {
		has_found_more = false;
		rows = waits = 0;
		for (uint32_t row = 1; row <= t->agreed.rows_high; row++) {
			if (!tables_row(t, row)->key_len)
				continue;
			struct lock_value v = table_value(t, row);
			uint32_t shares = 0;

			for (uint32_t w = v.holder; w; w = tables_wait(t, w)->next)
				shares += is_stuck[tables_wait(t, w)->host];
			bool stays = shares || is_stuck[v.host];

			waits += shares;
			rows += stays || table_value_cell(t, row);
			for (uint32_t w = stays && v.waiting ? tables_row(t, row)->queue_head : 0; w;
			     w = tables_wait(t, w)->next) {
				has_found_more |= !is_stuck[tables_wait(t, w)->host];
				is_stuck[tables_wait(t, w)->host] = true;
			}
		}
	} while (has_found_more);
	return !excess(rows, t->n_rows, 1) && !excess(waits, t->n_waits, 1);
}

void capacity_log_full(struct agent *a)
{
	const struct tables *t = a->tables;
	const struct agreed *g = &t->agreed;

	if (!agent_may_log(a, &a->capacity.full_said_ns, FULL_SAID_NS))
		return;
	if (g->rows_used < t->n_rows && g->waits_used < t->n_waits && g->cells_used + KEY_CELLS <= t->n_cells)
		agent_log(a, LOG_WARNING,
			  "event=claims.full claims=%u text=\"this host's table of locks and waiters is full, and "
			  "further acquires fail; %s\"",
			  a->state.header->n_requests,
			  advice_is_for_space(t->space)
				  ? ADVICE_CLAIMS_OF_SPACE
				  : advice_for_room(t->cluster, "raise claims in its configuration"));
	else
		agent_log(a, LOG_WARNING,
			  "event=locks.full locks=%u/%u waits=%u/%u long_keys=%u/%u text=\"the cluster's lock table is "
			  "full, and acquires fail; paxctl ls shows the holders. To raise locks, %s\"",
			  g->rows_used, t->n_rows, g->waits_used, t->n_waits, g->cells_used, t->n_cells,
			  advice_in_log_for_locks(t->cluster, t->space));
}
