/* SPDX-License-Identifier: Apache-2.0 */
/*
 * expiry: the leader frees entries of the tables that no host will ever release: rows that only remember a death, and
 * the places of ended incarnations in the queue of a lock that is held for long.
 *
 * Both expire when they are in the way, not with age. A remembered death tells the next holder to check its data, and
 * that holder may come months later.
 *
 * The commands are harmless when repeated or late, so a new leader needs to know nothing of its predecessor.
 */
#include "tools/paxshmd/agent/internal.h"

#define LOOK_NS NS_PER_MS
#define DEATH_NS 1000ull   /* of pause for each death that a look has passed: about a hundred times its cost */
#define LOOK_ROWS 1024u    /* searched for ended waiters in one look */
#define LOOK_COMMANDS 16u  /* of each kind in one look */
#define UNDER_WAY_BEATS 4u /* until a command counts as lost */

static void propose(struct agent *a, const struct tables *t, struct command *c)
{
	if (!level_use(a, LEVEL_EXPIRY))
		return;
	c->host = a->config.self;
	c->names = t != a->tables;
	proposals_add_own(a, c);
	a->expiry.lost_at_ns = a->now_ns + UNDER_WAY_BEATS * a->config.heartbeat_ns;
}

/* ---- deaths ---- */

/* Deaths are worth more than idle locks, and keep half of the rows and half of the cells. They give those cells up only
 * to a value that still waits when the hosts have had time to release idle locks. */
static uint32_t deaths_in_the_way_of_cells(struct agent *a, const struct tables *t)
{
	bool for_value = t == a->tables && capacity_value_waited_ns(a) >= CAPACITY_PATIENCE_NS / 4;
	uint32_t cells = lock_table_cells_of_deaths(t);

	a->expiry.look_at_ns += t->agreed.died_count * DEATH_NS;
	return lock_table_deaths_with_cells(t, for_value ? capacity_excess_cells(a, t)
							 : cells - MIN(cells, t->n_cells / 2));
}

static void expire_deaths(struct agent *a, const struct tables *t)
{
	unsigned lacking = capacity_short(a, t);
	uint32_t deaths = t->agreed.died_count, n = lacking & CAPACITY_CELLS ? deaths_in_the_way_of_cells(a, t) : 0;

	if (lacking & CAPACITY_ROWS)
		n = MAX(n, deaths - MIN(deaths, t->n_rows / 2));
	for (uint32_t done = 0; done < MIN(n, LOOK_COMMANDS * SWEEP_FREES); done += SWEEP_FREES)
		propose(a, t, &(struct command){ .kind = COMMAND_EXPIRE_DEATHS, .keep = deaths - n });
}

/* ---- waiters ---- */

/* Begins long before the entries are short, because a pass over a large table takes many looks. */
static void expire_waiters(struct agent *a, const struct tables *t, uint32_t *row)
{
	unsigned found = 0;

	if (t->agreed.waits_used <= t->n_waits / 2)
		return;
	for (uint32_t n = MIN(LOOK_ROWS, t->agreed.rows_high); n && found < LOOK_COMMANDS; n--) {
		*row = *row < t->agreed.rows_high ? *row + 1 : 1;
		if (!lock_table_has_ended_waiter(t, *row))
			continue;
		propose(a, t, &(struct command){ .kind = COMMAND_EXPIRE_WAITERS, .row = *row });
		found++;
	}
}

/* ---- the leader's step ---- */

void expiry_applied(struct agent *a)
{
	a->expiry.lost_at_ns = 0;
}

/* No timer: tables fill only by commands, each of which is an event, and a leader also wakes for its heartbeats. */
void expiry_tick(struct agent *a)
{
	if (!a->commands.leading || a->now_ns < MAX(a->expiry.look_at_ns, a->expiry.lost_at_ns))
		return;
	a->expiry.look_at_ns = a->now_ns + LOOK_NS;
	for (unsigned names = 0; names < ARRAY_LEN(a->expiry.row); names++) {
		expire_deaths(a, host_lock_table(a, names));
		expire_waiters(a, host_lock_table(a, names), &a->expiry.row[names]);
	}
}
