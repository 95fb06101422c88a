/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlock_edges: the waits that this host's threads have reported (shm/session/wait_report.h).
 *
 * A report is checked when it is used: the thread must still wait, and the acquisition that it names must still hold
 * the lock under a valid lease. So no other file has to tell this one of a change.
 */
#include "lib/convention/enclosing.h"
#include "tools/paxshmd/agent/internal.h"

int edge_rank_compare(const struct edge_rank *x, const struct edge_rank *y)
{
	if (x->standing != y->standing)
		return x->standing < y->standing ? -1 : 1;
	if (x->host != y->host)
		return x->host < y->host ? -1 : 1;
	return (x->wait > y->wait) - (x->wait < y->wait);
}

bool wanted_lock_equal(const struct wanted_lock *x, const struct wanted_lock *y)
{
	return lock_access_equal(x->access, y->access) && x->key_len == y->key_len &&
	       memcmp(x->key, y->key, x->key_len) == 0;
}

/* ---- reports ---- */

static uint64_t wait_id(const struct agent *a, uint32_t slot, const struct wait_report *report)
{
	return a->state.sessions[slot].opened << 32 | (uint32_t)report->place << 16 | report->number;
}

static bool still_waits(const struct agent *a, const struct reported_wait *w)
{
	const struct session_rings *rings = a->completions.rings[w->slot];

	if (!rings || a->state.sessions[w->slot].state != SESSION_OPEN || w->id != wait_id(a, w->slot, &w->report))
		return false;
	/* seq_cst: pairs with the store in deadlock_watch_end(), which precedes all that the thread does next. */
	return atom_load_seq_cst(&rings->waits[w->report.place]) == w->report.number;
}

/* Returns the record for a wait: the one with this session and place, else one whose wait has ended, else a new one.
 * Returns NULL if all are in use. */
static struct reported_wait *record_for(struct agent *a, uint32_t slot, uint16_t place)
{
	struct deadlocks *d = &a->deadlocks;

	for (struct reported_wait *w = d->waits; w < d->waits + d->waits_high; w++)
		if (w->slot == slot && w->report.place == place)
			return w;
	while (d->waits_high && !still_waits(a, &d->waits[d->waits_high - 1]))
		d->waits_high--;
	for (struct reported_wait *w = d->waits; w < d->waits + d->waits_high; w++)
		if (!still_waits(a, w))
			return w;
	return d->waits_high < d->waits_max ? &d->waits[d->waits_high++] : NULL;
}

static const char *report_check(const struct wait_report *report, uint8_t slots)
{
	if (report->place >= RING_WAITS || !report->number || report->number > WAIT_NUMBER_MAX)
		return "edge: no such place or number";
	if (report->n_holds > WAIT_HOLDS_MAX || ring_slots(wait_report_len(report)) != slots)
		return "edge: more or fewer bytes than its holds have";
	for (unsigned i = 0; i < report->n_holds; i++)
		if (report->holds[i].kind >= HOLD_KINDS)
			return "edge: no such kind of hold";
	return NULL;
}

const char *edges_report(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	union {
		struct wait_report report;
		struct ring_request slots[sizeof(struct wait_report) / sizeof(struct ring_request) + 1];
	} bytes;

	if (ring_peek_bytes(a->completions.rings[slot], a->state.sessions[slot].head, r->more, &bytes))
		return "edge: the report is missing";
	const char *wrong = report_check(&bytes.report, r->more);
	struct reported_wait *w = wrong ? NULL : record_for(a, slot, bytes.report.place);

	if (!w)
		return wrong;
	*w = (struct reported_wait){ .slot = slot,
				     .id = wait_id(a, slot, &bytes.report),
				     .wanted = { .access = { r->mode, (uint16_t)r->limit }, .key_len = r->key_len } };
	memcpy(&w->report, &bytes.report, wait_report_len(&bytes.report));
	memcpy(w->wanted.key, r->key, r->key_len);
	for (unsigned i = 0; i < w->report.n_holds; i++) {
		w->certain_due |= w->report.holds[i].kind == HOLD_CERTAIN;
		w->possible_due |= w->report.holds[i].kind != HOLD_CERTAIN;
	}
	a->deadlocks.any_due = true;
	return NULL;
}

struct edge_rank edges_rank(const struct agent *a, const struct reported_wait *w, bool possible)
{
	uint8_t asks = w->report.asks ? RANK_ASKS : 0;

	return (struct edge_rank){ .standing = possible ? RANK_POSSIBLE : asks, .host = a->config.self, .wait = w->id };
}

bool edges_tell(struct agent *a, const struct edge_rank *rank)
{
	const struct deadlocks *d = &a->deadlocks;

	for (const struct reported_wait *w = d->waits; w < d->waits + d->waits_high; w++) {
		if (w->id != rank->wait || !still_waits(a, w))
			continue;
		struct session_rings *rings = a->completions.rings[w->slot];
		uint16_t *verdict = &rings->verdicts[w->report.place];
		uint16_t before = atom_load_relaxed(verdict);
		uint16_t now = wait_verdict(w->report.number, rank->standing != RANK_POSSIBLE);

		if (before == now || before == wait_verdict(w->report.number, true))
			return false;
		atom_store_relaxed(verdict, now);
		return true;
	}
	return false;
}

/* ---- edges ---- */

/* The session whose acquisition of the lock has this token; 0: there is none. */
static uint32_t find_holder(const struct agent *a, uint32_t lock, uint64_t token, struct lock_access *ret_held)
{
	const struct host_lock *l = &a->state.locks[lock];

	if (l->state == HOST_LOCK_DELEGATED && l->mode == LOCK_MODE_EX) {
		struct holder holder = exclusive_holder(a, lock);

		*ret_held = (struct lock_access){ LOCK_MODE_EX, 0 };
		return holder.token == token ? holder.session : 0;
	}
	*ret_held = (struct lock_access){ LOCK_MODE_PR, l->state == HOST_LOCK_DELEGATED ? 0 : l->limit };
	for (uint32_t i = l->sharers; i; i = a->state.requests[i].next)
		if (a->state.requests[i].token == token)
			return a->state.requests[i].session;
	return readers_session_with(a, lock, token);
}

static void describe(const struct agent *a, const struct reported_wait *w, const struct wait_hold *hold,
		     struct edge *ret)
{
	struct holder process = session_holder(a, w->slot, hold->token, 0);

	ret->start = process.start;
	ret->token = hold->token;
	ret->pid = process.pid;
	ret->session = (uint16_t)w->slot;
	ret->kind = (uint8_t)hold->kind;
	memcpy(ret->program, process.program, sizeof(ret->program));
	ret->wanted = w->wanted;
}

/* Adds the edge of this hold, if the query wants it. Returns the new number of edges. */
static unsigned add_edge(const struct agent *a, const struct edge_query *q, uint32_t lock,
			 const struct reported_wait *w, const struct wait_hold *hold, struct edge *edges, unsigned n)
{
	struct edge_rank rank = edges_rank(a, w, hold->kind != HOLD_CERTAIN);
	int order = edge_rank_compare(&rank, &q->rank);
	unsigned at = 0;

	if (q->exact ? order != 0 : order > 0)
		return n;
	while (at < n && !wanted_lock_equal(&edges[at].wanted, &w->wanted))
		at++;
	if (at == EDGES_MAX || (at < n && edge_rank_compare(&rank, &edges[at].rank) <= 0) || !still_waits(a, w))
		return n;
	struct lock_access held;
	uint32_t session = find_holder(a, lock, hold->token, &held);

	if (!session || (session != w->slot && hold->kind != HOLD_ENCLOSING) || !holder_blocks(held, q->lock.access))
		return n;
	edges[at].rank = rank;
	edges[at].held_mode = held.mode;
	describe(a, w, hold, &edges[at]);
	return MAX(n, at + 1);
}

unsigned edges_find(struct agent *a, const struct edge_query *q, struct edge ret[EDGES_MAX])
{
	const struct deadlocks *d = &a->deadlocks;
	uint32_t lock = host_lock_find(a, false, q->lock.key, q->lock.key_len);
	uint64_t hash = enclosing_hash(a->tables->space, q->lock.key, q->lock.key_len);
	unsigned n = 0;

	/* This host reports no edges without a lease, or while it invalidates the locks of an ended incarnation,
	 * because another host may hold the lock then. */
	if (!lock || !leases_valid(a) || a->state.header->invalidate_at)
		return 0;
	for (const struct reported_wait *w = d->waits; w < d->waits + d->waits_high; w++)
		for (const struct wait_hold *hold = w->report.holds; hold < w->report.holds + w->report.n_holds; hold++)
			if (hold->key_hash == hash)
				n = add_edge(a, q, lock, w, hold, ret, n);
	return n;
}
