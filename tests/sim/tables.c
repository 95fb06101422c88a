/* SPDX-License-Identifier: Apache-2.0 */
/* Checks of the tables: they are consistent, equal on all hosts at the same index, and equal to the reference model. */
#include "tests/sim/sim.h"

#include "shm/state/lock_table.h"
#include "tests/shm/table/table_check.h"

typedef unsigned long long ull;

static void check_same_hash(struct sim *s, struct host *h)
{
	const struct agreed *a = &h->memory.tables->agreed;
	struct log_entry *e = log_at(s, a->applied);
	uint64_t hash = tables_hash(h->memory.tables);

	CHECK(s, !e->state_hash || e->state_hash == hash, "host %u has other tables at slot %llu than another host", h->id, (ull)a->applied);
	e->state_hash = hash;
}

static void check_tables(struct sim *s, struct host *h)
{
	const struct tables *t = h->memory.tables;
	const struct agreed *a = &t->agreed;
	const char *wrong = NULL;

	if (((const struct agent_state_header *)h->memory.private)->installing)
		return; /* check nothing until this agent has redone a snapshot installation that a crash interrupted */
	CHECK(s, a->applied >= h->applied, "host %u had applied %llu slots and now %llu", h->id, (ull)h->applied, (ull)a->applied);
	CHECK(s, a->applied <= h->chosen, "host %u has applied slot %llu, and knows %llu to be chosen", h->id, (ull)a->applied, (ull)h->chosen);
	/* Check a newly applied slot, except the index at which an era begins: no value was chosen for that one. */
	if (a->applied != h->applied && a->applied_part == 0 && a->applied != era_begin(a->era)) {
		CHECK(s, a->applied <= s->reference.applied, "host %u has applied slot %llu, which nobody knows to be chosen", h->id, (ull)a->applied);
		if (a->applied == s->reference.applied)
			reference_compare(s, h, sim_chance(s, 1, 30));
		if (a->applied % 4 == 0 || s->plan.limits.capacity.rows <= 60) /* large tables are only sampled */
			check_same_hash(s, h);
	}
	h->applied = a->applied;
	if (sim_chance(s, 1, 100))
		wrong = table_check(t);
	CHECK(s, !wrong, "host %u: the tables do not hold together: %s", h->id, wrong);
	if (sim_chance(s, 1, 40) && !h->scribbled)
		wrong = agent_check(h->agent);
	CHECK(s, !wrong, "host %u: the agent's memory does not hold together: %s", h->id, wrong);
}

/* Checks that an installed snapshot is consistent, and equals the tables of other hosts at the same index. */
static void check_snapshots(struct sim *s, struct host *h)
{
	const struct agent_snapshots old = h->snapshots, new = agent_snapshots(h->agent);
	const char *wrong;

	h->snapshots = new;
	if (new.early > old.early)
		sim_mark(s, MARK_SNAPSHOT_WHILE_CHANGING);
	if (new.learnt > old.learnt)
		sim_mark(s, MARK_SNAPSHOT_TAIL);
	if (new.begun > old.begun && old.begun > old.installed + old.refused + h->snapshots_unused) {
		h->snapshots_unused++;
		sim_mark(s, MARK_SNAPSHOT_UNUSED);
	}
	CHECK(s, new.refused == old.refused, "host %u refuses a snapshot", h->id);
	if (new.installed == old.installed)
		return;
	sim_mark(s, MARK_SNAPSHOT_INSTALLED);
	if (new.parts > h->snapshot_parts + 1)
		sim_mark(s, MARK_SNAPSHOT_IN_PARTS);
	h->snapshot_parts = new.parts;
	if (h->installed_ns && s->now_ns - h->installed_ns < SECOND)
		sim_mark(s, MARK_SNAPSHOT_AGAIN);
	h->installed_ns = s->now_ns;
	if (!h->memory.tables->ready) { /* In the same step, the agent has begun to replace the tables again, as for a new era. */
		CHECK(s, ((const struct agent_state_header *)h->memory.private)->installing, "host %u hides its new tables", h->id);
		return;
	}
	wrong = table_check(h->memory.tables);
	CHECK(s, !wrong, "host %u, after a snapshot: the tables do not hold together: %s", h->id, wrong);
	check_same_hash(s, h);
}

/* ---- a host's own locks and requests agree with its tables, also after a snapshot ---- */

static bool is_queued(const struct tables *t, uint32_t row, uint16_t host, uint64_t incarnation)
{
	uint32_t at = row && table_value(t, row).delegation ? tables_row(t, row)->queue_head : 0;

	while (at && (tables_wait(t, at)->host != host || tables_wait(t, at)->incarnation != incarnation))
		at = tables_wait(t, at)->next;
	return at != 0;
}

/* Compares a host lock with the tables. The caller ensures that all commands about its key are applied. */
static void check_host_lock(struct sim *s, const struct host *h, const struct host_lock *l, uint64_t incarnation)
{
	const struct tables *t = l->name ? &tables_names(h->memory.tables)->table : h->memory.tables;
	uint32_t row = table_find(t, l->key, l->key_len);
	struct lock_hold hold;
	bool holds = row && lock_table_hold(t, row, h->id, &hold) && hold.incarnation == incarnation && !hold.limit;
	bool is_handed = l->state == HOST_LOCK_DELEGATED && l->queued;

	CHECK(s, l->state != HOST_LOCK_TRYING && l->state != HOST_LOCK_CANCELLING && !l->releasing && l->conversion != CONVERSION_SENT,
	      "host %u waits for the outcome of command %llu, which is applied", h->id, (ull)l->number);
	CHECK(s, is_queued(t, row, h->id, incarnation) == (l->state == HOST_LOCK_ACQUIRING || is_handed),
	      "host %u and its tables differ on whether it waits in the queue of row %u", h->id, row);
	CHECK(s, holds == (l->state == HOST_LOCK_DELEGATED && !is_handed), "host %u and its tables differ on whether it has row %u", h->id, row);
}

void tables_check_asleep(struct sim *s, const struct host *h)
{
	struct state_view view = state_view_of(h);
	const struct agent_state_header *p = view.header;

	if (!p->incarnation || (h->checked_installs == h->snapshots.installed && !sim_chance(s, 1, 50)))
		return;
	s->host[h->id].checked_installs = h->snapshots.installed;
	for (const struct host_lock *l = view.locks + 1; l <= view.locks + p->locks_high; l++)
		if (l->key_len && (l->number ? l->number < p->first_number : p->first_number == p->next_number))
			check_host_lock(s, h, l, p->incarnation);
	for (const struct request *r = view.claims + 1; r <= view.claims + p->requests_high; r++)
		CHECK(s, r->state != REQUEST_REPORTING || r->number >= p->first_number,
		      "host %u has not answered the call of command %llu, which is applied", h->id, (ull)r->number);
}

/* ---- at the end ---- */

void tables_same_everywhere(struct sim *s)
{
	uint64_t hash = tables_hash(s->host[1].memory.tables);

	for (uint16_t id = 1; id <= s->n_hosts; id++) {
		struct host *h = &s->host[id];

		CHECK(s, tables_hash(h->memory.tables) == hash, "hosts 1 and %u have different tables at the end", id);
		reference_compare(s, h, true);
	}
}

void tables_end(struct sim *s)
{
	sharing_end(s);
	values_end(s);
	for (uint16_t id = 1; id <= s->n_hosts; id++) {
		const struct agent_state_header *p = s->host[id].memory.private;
		const char *wrong = table_check(s->host[id].memory.tables);

		CHECK(s, !wrong, "host %u: the tables do not hold together: %s", id, wrong);
		wrong = s->host[id].scribbled ? NULL : agent_check(s->host[id].agent);
		CHECK(s, !wrong, "host %u: the agent's memory does not hold together: %s", id, wrong);
		CHECK(s, !p->requests_used && !p->sessions_used, "host %u: %u claims, %u sessions are left when nobody is there", id, p->requests_used,
		      p->sessions_used);
	}
}

void tables_after_step(struct sim *s, struct host *h)
{
	check_tables(s, h);
	check_snapshots(s, h);
}
