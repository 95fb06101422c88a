/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks what programs can read in their host's tables: the delegation of a lock never goes back, the tables are as
 * fresh as `fresh_as_of_ns` says, an ended incarnation shows no lease, and a healthy host reports no lost quorum.
 */
#include "tests/sim/sim.h"

#include <errno.h>

#include "shm/atom.h"
#include "shm/gate/lease_check.h"

typedef unsigned long long ull;

/* Returns a lower bound of the simulated time at which the host's clock showed `local_ns`, allowing for drift. */
static uint64_t world_of(const struct sim *s, const struct host *h, uint64_t local_ns)
{
	uint64_t age = host_mono_clock(s, h) - local_ns;
	uint64_t error = age * 2 * (uint64_t)s->plan.drift_ppm / 1000000 + US;

	return s->now_ns - MIN(s->now_ns, age + error);
}

static void note_leader(struct sim *s, const struct host *h)
{
	uint64_t applied = h->memory.tables->agreed.applied;

	if (h->leading)
		s->leader_applied = MAX(s->leader_applied, era_begin(h->memory.tables->agreed.era));
	while (h->leading && s->leader_applied < applied) {
		struct log_entry *e = log_at(s, ++s->leader_applied);

		e->applied_ns = s->now_ns;
	}
}

/* Checks that the host's tables are as fresh as they claim: no leader may have applied the first slot that they lack
 * before `fresh_as_of_ns`. */
static void check_fresh(struct sim *s, const struct host *h)
{
	const struct tables *t = h->memory.tables;
	uint64_t fresh = atom_load_acquire(&t->fresh_as_of_ns), clock = host_mono_clock(s, h), applied = t->agreed.applied;
	const struct log_entry *next;

	if (!fresh || !t->ready || fresh <= h->clock.suspended_at_ns)
		return;
	CHECK(s, fresh <= clock, "host %u says that its tables are as of a time to come", h->id);
	if (fresh < h->fresh && sim_trusted(s))
		sim_fail(s, "host %u showed tables as of %llu, and now as of %llu", h->id, (ull)h->fresh, (ull)fresh);
	next = log_at(s, applied + 1);
	CHECK(s, !sim_trusted(s) || !next->applied_ns || next->applied_ns > world_of(s, h, fresh),
	      "host %u has applied slot %llu and says that this was all %.6f s ago, and a leader had applied slot %llu %.6f s ago", h->id,
	      (ull)applied, (double)(clock - fresh) / 1e9, (ull)applied + 1, (double)(s->now_ns - next->applied_ns) / 1e9);
}

/* Checks that a host shows no valid lease while its grants are paused, or after its incarnation has ended. */
static void check_deadline(struct sim *s, const struct host *h)
{
	uint64_t incarnation = atom_load_acquire(&h->memory.tables->incarnation);

	CHECK(s, !h->withheld || !atom_load_acquire(&h->memory.tables->deadline_boot_ns), "host %u may give no locks, and shows a lease", h->id);
	if (!incarnation || incarnation == reference_alive(s, h->id) || incarnation > s->reference.applied ||
	    !sim_trusted(s))
		return;
	CHECK(s, host_clock(s, h) >= atom_load_acquire(&h->memory.tables->deadline_boot_ns),
	      "host %u shows a lease for its incarnation of slot %llu, which is over", h->id, (ull)incarnation);
}

/* Checks that a host of a healthy majority does not report a lost quorum, not even during a change of leader. */
static void check_quorum(struct sim *s, const struct host *h)
{
	CHECK(s, atom_load_acquire(&h->memory.tables->quorum) != QUORUM_LEADERLESS || !liveness_settled(s, h),
	      "host %u says that there is no quorum, and is of a healthy majority", h->id);
}

void reads_after_step(struct sim *s, struct host *h)
{
	const struct tables *t = h->memory.tables;

	note_leader(s, h);
	check_fresh(s, h);
	h->fresh = t->fresh_as_of_ns;
	check_deadline(s, h);
	check_quorum(s, h);
	if (tables_names(t)->obstacle == OBSTACLE_PREDECESSOR)
		h->follows_predecessor = true;
	else if (tables_names(t)->obstacle == OBSTACLE_NONE)
		h->follows_predecessor = false;
}

/* Reads a lock's delegation from the host's tables as a program does, unless a dead agent has left them uncommitted. */
void reads_holder(struct sim *s, struct host *h, uint32_t key)
{
	struct key *k = &s->key[key];
	struct seen_holder *seen = &k->seen[h->id];
	struct lock_value v = { 0 };
	int rc;

	if (!h->agent)
		return;
	rc = table_read(h->memory.tables, k->bytes, k->len, &v);
	if (rc == -ENETUNREACH)
		return;
	CHECK(s, rc >= 0, "a program of host %u cannot read the tables, and nobody writes: %d", h->id, rc);
	sim_mark(s, MARK_TABLES_READ);
	if (!rc || !v.delegation) {
		seen->gone |= seen->delegation != 0;
		return;
	}
	CHECK(s, v.delegation >= seen->delegation, "a program of host %u reads delegation %llu of %s, after %llu", h->id, (ull)v.delegation,
	      trace_key(k), (ull)seen->delegation);
	CHECK(s, v.delegation > seen->delegation || !seen->gone, "a program of host %u reads delegation %llu of %s again, which was over", h->id,
	      (ull)v.delegation, trace_key(k));
	*seen = (struct seen_holder){ .delegation = v.delegation };
}

void reads_forget(struct sim *s, struct host *h)
{
	h->fresh = 0;
	for (struct key *k = s->key + 1; k <= s->key + s->n_keys; k++)
		k->seen[h->id] = (struct seen_holder){ 0 };
}
