/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/metrics/metrics_tables.h"

#include <errno.h>

#include "lib/base/base.h"
#include "tools/paxctl/common/voters.h"

#define CELL_BYTES 64u /* A key needs one cell for every 64 bytes after its first 64, and a value needs one cell. */
#define TABLES 7u
#define VALUE_CELLS_UNKNOWN UINT32_MAX

/* Returns how many cells of this entry count against the room for new values. A new value needs half of all cells free.
 * Idle locks may fill seven eighths, but hosts release them when a value waits, so they do not count. Another host's
 * lock is taken to be idle, because this host cannot tell. */
static uint32_t cells_denied_to_values(const struct paxshm_lock_info *lock)
{
	bool stays = lock->value_len || lock->owner.pid || lock->waiting;

	return stays ? (lock->key_len - 1) / CELL_BYTES + (lock->value_len != 0) : 0;
}

int tables_count_value_cells(paxshm_session *s, struct space_state *space)
{
	struct paxshm_lock_info lock = PAXSHM_INIT(lock);
	uint32_t cursor = 0;
	int rc = 0;

	/* Only voters scan the site's table. It may have a million entries and is the same on all hosts, so those that
	 * run jobs are spared the work. */
	if (space_is_site(space) && space->status.role != PAXSHM_ROLE_VOTER) {
		space->value_cells = VALUE_CELLS_UNKNOWN;
		return 0;
	}
	space->value_cells = 0;
	while (space->status.cells && (rc = paxshm_next_lock(s, &cursor, &lock)) > 0)
		space->value_cells += cells_denied_to_values(&lock);
	if (rc == -EAGAIN || rc == -ENETUNREACH) { /* the table is changing, or is being replaced by a snapshot */
		space->value_cells = VALUE_CELLS_UNKNOWN;
		return 0;
	}
	return rc;
}

struct table_uses {
	struct table_use {
		const char *name;
		uint32_t used, capacity; /* capacity 0: the agent has no such table, or its use is not known */
	} at[TABLES];
};

static struct table_uses table_usage(const struct space_state *space)
{
	const struct paxshm_status *st = &space->status;
	const struct paxshm_name_room *names = &space->names;
	uint32_t value_cells_max = space->value_cells == VALUE_CELLS_UNKNOWN ? 0 : (st->cells_max + 1) / 2;

	return (struct table_uses){ {
		{ "locks", st->locks, st->locks_max },
		{ "waits", st->waits, st->waits_max },
		{ "long_keys", st->cells, st->cells_max },
		{ "values", MIN(space->value_cells, value_cells_max), value_cells_max },
		{ "names", names->names, names->names_max },
		{ "long_names", names->cells, names->cells_max },
		{ "addresses", names->addresses, names->addresses_max },
	} };
}

double tables_use_ratio(const struct space_state *space)
{
	struct table_uses uses = table_usage(space);
	double most = 0;

	for (const struct table_use *t = uses.at; t < uses.at + TABLES; t++)
		if (t->capacity)
			most = MAX(most, (double)t->used / t->capacity);
	return most;
}

void print_table_metrics(struct prometheus *p, const struct space_state *site)
{
	struct table_uses uses = table_usage(site);

	prometheus_family(p, "table_entries", "gauge", "Entries in use in a table of the cluster.");
	for (const struct table_use *t = uses.at; t < uses.at + TABLES; t++)
		if (t->capacity)
			prometheus_series(p, (const char *[]){ "table", t->name, NULL }, t->used);
	prometheus_family(p, "table_capacity", "gauge", "Entries that a table of the cluster can hold.");
	for (const struct table_use *t = uses.at; t < uses.at + TABLES; t++)
		if (t->capacity)
			prometheus_series(p, (const char *[]){ "table", t->name, NULL }, t->capacity);
}
