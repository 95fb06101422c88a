/* SPDX-License-Identifier: Apache-2.0 */
/* What must hold of the tables: alike wherever they stand at the same index, whole, and as the reference says. */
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
		return; /* the predecessor died in it, and this one has not begun yet */
	CHECK(s, a->applied >= h->applied, "host %u had applied %llu slots and now %llu", h->id, (ull)h->applied, (ull)a->applied);
	CHECK(s, a->applied <= h->chosen, "host %u has applied slot %llu, and knows %llu to be chosen", h->id, (ull)a->applied, (ull)h->chosen);
	/* With empty tables an era begins, before anything is chosen in it. */
	if (a->applied != h->applied && a->applied_part == 0 && a->applied != era_begin(a->era)) {
		CHECK(s, a->applied <= s->reference.applied, "host %u has applied slot %llu, which nobody knows to be chosen", h->id, (ull)a->applied);
		if (a->applied == s->reference.applied)
			reference_compare(s, h, sim_chance(s, 1, 30));
		if (a->applied % 4 == 0 || s->plan.limits.capacity.rows <= 60) /* a copy may stand at any index */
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

/* What came as a copy is what others have at the same index, as a whole. */
static void check_copies(struct sim *s, struct host *h)
{
	const struct agent_snapshots old = h->copies, new = agent_snapshots(h->agent);
	const char *wrong;

	h->copies = new;
	if (new.early > old.early)
		sim_mark(s, MARK_SNAPSHOT_WHILE_CHANGING);
	if (new.learnt > old.learnt)
		sim_mark(s, MARK_SNAPSHOT_TAIL);
	if (new.begun > old.begun && old.begun > old.installed + old.refused + h->copies_unused) {
		h->copies_unused++;
		sim_mark(s, MARK_SNAPSHOT_UNUSED);
	}
	CHECK(s, new.refused == old.refused, "host %u refuses a copy of the tables", h->id);
	if (new.installed == old.installed)
		return;
	sim_mark(s, MARK_SNAPSHOT_INSTALLED);
	if (new.parts > h->copied_bites + 1)
		sim_mark(s, MARK_SNAPSHOT_IN_BITES);
	h->copied_bites = new.parts;
	if (h->copied_at_ns && s->now_ns - h->copied_at_ns < SECOND)
		sim_mark(s, MARK_SNAPSHOT_AGAIN);
	h->copied_at_ns = s->now_ns;
	wrong = table_check(h->memory.tables);
	CHECK(s, !wrong, "host %u, by a copy: the tables do not hold together: %s", h->id, wrong);
	check_same_hash(s, h);
}

/* ---- a host's own records, after it has applied the log or has skipped any part of it ---- */

static bool is_queued(const struct tables *t, uint32_t row, uint16_t host, uint64_t incarnation)
{
	uint32_t at = row && table_value(t, row).delegation ? tables_row(t, row)->queue_head : 0;

	while (at && (tables_wait(t, at)->host != host || tables_wait(t, at)->incarnation != incarnation))
		at = tables_wait(t, at)->next;
	return at != 0;
}

/* All commands about its key are applied. */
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
	struct left left = gates_left(h);
	const struct agent_state_header *p = left.header;

	if (!p->incarnation || (h->checked_installs == h->copies.installed && !sim_chance(s, 1, 50)))
		return;
	s->host[h->id].checked_installs = h->copies.installed;
	for (const struct host_lock *l = left.lines + 1; l <= left.lines + p->locks_high; l++)
		if (l->key_len && (l->number ? l->number < p->first_number : p->first_number == p->next_number))
			check_host_lock(s, h, l, p->incarnation);
	for (const struct request *r = left.claims + 1; r <= left.claims + p->requests_high; r++)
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
	check_copies(s, h);
}
