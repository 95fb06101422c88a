/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/io/empty_space.h"

#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "shm/atom.h"
#include "shm/gate/arena.h"
#include "shm/gate/lease_check.h"
#include "shm/table/table.h"
#include "shm/table/table_names.h"
#include "tools/paxshmd/spaces/config/space.h"

/* Creates a segment whose pages are allocated on first use, so it can have the real space's capacities at no cost. */
static int create(struct segment *ret, const char *name, uint64_t size)
{
	return segment_create_partly(ret, name, align_up(size, 4096), sizeof(struct segment_header));
}

/* Returns a read-only descriptor, or -errno. */
static int create_arena(const struct tables *t)
{
	struct segment arena = SEGMENT_NONE;
	int rc = create(&arena, "empty-arena", arena_size(t->n_gates, t->n_records));

	if (rc)
		return rc;
	arena_write_header(arena.at, t);
	rc = segment_open_readonly(&arena);
	segment_release(&arena);
	return rc;
}

int empty_space_init(struct empty_space *e, const struct config *site, uint64_t space)
{
	struct config_space settings = space_settings(site, space);
	struct table_capacity capacity = table_capacity_for(settings.locks);
	int rc;

	*e = (struct empty_space){ .tables = SEGMENT_NONE, .fds = { -1, -1 } };
	capacity.sessions = settings.sessions;
	rc = create(&e->tables, "empty-tables", tables_size(&capacity));
	if (rc)
		return rc;
	struct tables *t = e->tables.at;

	tables_format(t, &capacity, site->cluster, site->hosts[site->self].id);
	space_name(site, space, t->space);
	t->ready = 1;
	e->fds[0] = segment_open_readonly(&e->tables);
	e->fds[1] = create_arena(t);
	return MIN(MIN(e->fds[0], e->fds[1]), 0);
}

void empty_space_release(struct empty_space *e)
{
	segment_release(&e->tables);
	for (unsigned i = 0; i < ARRAY_LEN(e->fds); i++)
		if (e->fds[i] >= 0)
			close(e->fds[i]);
}

static void copy_hosts(struct tables *t, const struct tables *site)
{
	for (uint32_t id = 1; id < t->n_hosts; id++) {
		const struct host_row *from = tables_host(site, id);
		struct host_row *to = tables_host(t, id);

		if (!from->role && !from->incarnation)
			continue;
		if (!to->name[0])
			memcpy(to->name, from->name, sizeof(to->name));
		atom_store_release(&to->incarnation, from->incarnation);
		atom_store_release(&to->down, from->down);
		atom_store_release(&to->linked, from->linked);
		atom_store_release(&to->role, from->role);
	}
}

void empty_space_update(struct empty_space *e, const struct tables *site, uint64_t absent_ns)
{
	struct tables *t = e->tables.at;
	struct era_view *era = &tables_names(t)->era;

	copy_hosts(t, site);
	atom_store_relaxed(&t->role, site->role);
	atom_store_relaxed(&t->leader, site->leader);
	atom_store_relaxed(&t->agent_pid, site->agent_pid);
	atom_store_relaxed(&t->host_lease_ns, site->host_lease_ns);
	atom_store_relaxed(&era->record, tables_names(site)->era.record);
	atom_store_release(&era->since_ns, tables_names(site)->era.since_ns);
	atom_store_release(&t->incarnation, site->incarnation);
	atom_store_release(&t->fresh_as_of_ns, absent_ns);
	atom_store_release(&t->quorum, absent_ns ? site->quorum : (uint32_t)QUORUM_NONE);
	lease_publish(t, site->deadline_ns, site->deadline_boot_ns, site->clock_gap_ns);
}
