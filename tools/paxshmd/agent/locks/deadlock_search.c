/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlock_search: a search begins at a lock, asks the hosts that have it what its holders wait for, and goes on at
 * those locks. The hosts that are asked keep nothing.
 *
 *   EXPLORES --an edge leads back--> CONFIRMS --each edge of the cycle is still there--> FOUND
 *
 * Edges that were seen at different times need not form a cycle. But a wait and an acquisition never come back once
 * they have ended. So edges that are the same in both passes all existed between the passes (Ho and Ramamoorthy, 1982).
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

#define SEARCH_NS (400 * NS_PER_MS) /* less than the time between two reports of a wait */

/* ---- frames ---- */

static void put_rank(struct writer *w, const struct edge_rank *rank)
{
	put_u8(w, rank->standing);
	put_u16(w, rank->host);
	put_u64(w, rank->wait);
}

static void get_rank(struct reader *r, struct edge_rank *ret)
{
	ret->standing = get_u8(r);
	ret->host = get_u16(r);
	ret->wait = get_u64(r);
}

static void put_lock(struct writer *w, const struct wanted_lock *lock)
{
	put_u8(w, lock->access.mode);
	put_u16(w, lock->access.limit);
	put_u8(w, lock->key_len);
	put_bytes(w, lock->key, lock->key_len);
}

static bool get_lock(struct reader *r, struct wanted_lock *ret)
{
	ret->access.mode = get_u8(r);
	ret->access.limit = get_u16(r);
	ret->key_len = get_u8(r);
	const unsigned char *key = get_bytes(r, ret->key_len);

	if (!r->ok || !ret->key_len || !lock_access_valid(ret->access.mode, ret->access.limit))
		return false;
	memcpy(ret->key, key, ret->key_len);
	return true;
}

static void put_edge(struct writer *w, const struct edge *e)
{
	put_rank(w, &e->rank);
	put_u64(w, e->start);
	put_u64(w, e->token);
	put_u32(w, e->pid);
	put_u16(w, e->session);
	put_u8(w, e->kind);
	put_u8(w, e->held_mode);
	put_bytes(w, e->program, sizeof(e->program));
	put_lock(w, &e->wanted);
}

static bool get_edge(struct reader *r, uint16_t from, struct edge *ret)
{
	get_rank(r, &ret->rank);
	ret->start = get_u64(r);
	ret->token = get_u64(r);
	ret->pid = get_u32(r);
	ret->session = get_u16(r);
	ret->kind = get_u8(r);
	ret->held_mode = get_u8(r);
	const unsigned char *program = get_bytes(r, sizeof(ret->program));

	if (!get_lock(r, &ret->wanted) || ret->rank.host != from || ret->kind >= HOLD_KINDS ||
	    !lock_access_valid(ret->held_mode, 0))
		return false;
	memcpy(ret->program, program, sizeof(ret->program));
	return true;
}

static void send_edge_query(struct agent *a, uint16_t to, uint64_t number, uint8_t node, const struct edge_query *q)
{
	struct writer w = route_begin(a, MSG_EDGE_QUERY, to);

	put_u64(&w, number);
	put_u8(&w, node);
	put_rank(&w, &q->rank);
	put_u8(&w, q->exact);
	put_lock(&w, &q->lock);
	route_send(a, to, &w);
}

static void send_edge_answer(struct agent *a, uint16_t to, uint64_t number, uint8_t node, const struct edge *edges,
			     unsigned n)
{
	struct writer w = route_begin(a, MSG_EDGE_ANSWER, to);

	put_u64(&w, number);
	put_u8(&w, node);
	put_u8(&w, (uint8_t)n);
	for (unsigned i = 0; i < n; i++)
		put_edge(&w, &edges[i]);
	route_send(a, to, &w);
}

/* ---- what an answer adds to a search ---- */

/* Each stage gets a new query number, so that late answers to an earlier stage, or to an earlier agent, match no
 * search. */
static void enter_stage(struct agent *a, struct search *s, enum search_stage stage)
{
	s->stage = (uint8_t)stage;
	s->number = hash_mix(a->state.header->nonce + a->tables->agent_starts) + ++a->deadlocks.numbers;
	s->unanswered = 0;
	s->n_asked = 0;
}

static void add_node(struct search *s, uint8_t parent, const struct edge *e)
{
	ASSERT(s->n_nodes < ARRAY_LEN(s->nodes));
	s->nodes[s->n_nodes++] = (struct search_node){ .parent = parent, .edge = *e };
}

/* The number of edges from `ancestor` down to `node`; -1: there is no such path. */
static int distance(const struct search *s, uint8_t ancestor, uint8_t node)
{
	int edges = 0;

	for (; node > ancestor; edges++)
		node = s->nodes[node].parent;
	return node == ancestor ? edges : -1;
}

static void close_cycle(struct agent *a, struct search *s, uint8_t node, const struct edge *e, unsigned members)
{
	add_node(s, node, e);
	s->n_members = (uint8_t)members;
	for (uint8_t at = s->n_nodes - 1; members; at = s->nodes[at].parent)
		s->members[--members] = at;
	enter_stage(a, s, SEARCH_CONFIRMS);
}

/* Adds an edge to the search tree, or closes a cycle with it. The search of a wait accepts only cycles through that
 * wait, because any other cycle is found by the search of its own highest edge. */
static void explore(struct agent *a, struct search *s, uint8_t node, const struct edge *e)
{
	uint8_t known = 0;

	while (known < s->n_nodes && !wanted_lock_equal(&s->nodes[known].edge.wanted, &e->wanted))
		known++;
	if (known == s->n_nodes) {
		if (s->n_nodes < DEADLOCK_MEMBERS_MAX)
			add_node(s, node, e);
		return;
	}
	int edges = distance(s, known, node);

	if (edges >= 0 && (s->slot || edge_rank_compare(&e->rank, &s->rank) == 0))
		close_cycle(a, s, node, e, (unsigned)edges + 1);
}

static void confirm(struct agent *a, struct search *s, uint8_t node, const struct edge *e)
{
	const struct edge *before = &s->nodes[node].edge;

	if (edge_rank_compare(&e->rank, &before->rank) != 0 || e->token != before->token ||
	    e->held_mode != before->held_mode)
		return;
	s->nodes[node].confirmed = true;
	for (unsigned i = 0; i < s->n_members; i++)
		if (!s->nodes[s->members[i]].confirmed)
			return;
	enter_stage(a, s, SEARCH_FOUND);
	if (!s->slot && edges_tell(a, &s->rank))
		deadlock_log(a, s);
}

static void take_edges(struct agent *a, struct search *s, uint8_t node, const struct edge *edges, unsigned n)
{
	uint8_t stage = s->stage;

	for (unsigned i = 0; i < n && s->stage == stage; i++)
		if (stage == SEARCH_EXPLORES)
			explore(a, s, node, &edges[i]);
		else if (stage == SEARCH_CONFIRMS)
			confirm(a, s, node, &edges[i]);
}

/* ---- queries ---- */

static void ask_host(struct agent *a, struct search *s, uint16_t host, uint8_t node, const struct edge_query *q)
{
	if (host == a->config.self) {
		struct edge edges[EDGES_MAX];

		take_edges(a, s, node, edges, edges_find(a, q, edges));
	} else if (host_table_alive(a->tables, host)) {
		send_edge_query(a, host, s->number, node, q);
		s->unanswered++;
	}
}

/* Asks the hosts that hold the node's lock for their edges. A host with several permits is in the list several times,
 * but is asked once. */
static void ask_holders(struct agent *a, struct search *s, uint8_t node)
{
	const struct edge_query q = { .lock = s->nodes[node].edge.wanted, .rank = s->rank };
	uint32_t row = table_find(a->tables, q.lock.key, q.lock.key_len);
	struct lock_value v = row ? table_value(a->tables, row) : (struct lock_value){ 0 };
	struct host_set asked = { 0 };

	if (v.delegation && !v.holders)
		ask_host(a, s, v.host, node, &q);
	if (!v.holders || !holder_blocks((struct lock_access){ v.mode, lock_value_limit(&v) }, q.lock.access))
		return;
	for (uint32_t w = v.holder; w && s->stage == SEARCH_EXPLORES; w = tables_wait(a->tables, w)->next) {
		uint16_t host = tables_wait(a->tables, w)->host;

		if (!host_set_has(&asked, host))
			ask_host(a, s, host, node, &q);
		host_set_add(&asked, host);
	}
}

static void ask_again(struct agent *a, struct search *s, uint8_t node)
{
	const struct search_node *n = &s->nodes[node];
	const struct edge_query q = { .lock = s->nodes[n->parent].edge.wanted, .rank = n->edge.rank, .exact = true };

	ask_host(a, s, q.rank.host, node, &q);
}

/* Sends the queries that are due. This host answers its own queries at once, so the search may grow or change its stage
 * during each loop. */
static void advance(struct agent *a, struct search *s)
{
	while (s->stage == SEARCH_EXPLORES && s->n_asked < s->n_nodes)
		ask_holders(a, s, s->n_asked++);
	while (s->stage == SEARCH_CONFIRMS && s->n_asked < s->n_members)
		ask_again(a, s, s->members[s->n_asked++]);
}

static void begin(struct agent *a, struct search *s, const struct wanted_lock *lock, struct edge_rank rank)
{
	s->rank = rank;
	s->until_ns = a->now_ns + SEARCH_NS;
	s->n_nodes = 1;
	s->nodes[0].edge.wanted = *lock;
	enter_stage(a, s, SEARCH_EXPLORES);
	advance(a, s);
}

void receive_edge_query(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t number = get_u64(r);
	uint8_t node = get_u8(r);
	struct edge edges[EDGES_MAX];
	struct edge_query q;

	get_rank(r, &q.rank);
	q.exact = get_u8(r);
	if (get_lock(r, &q.lock) && reader_done(r))
		send_edge_answer(a, from, number, node, edges, edges_find(a, &q, edges));
}

void receive_edge_answer(struct agent *a, uint16_t from, struct reader *r)
{
	uint64_t number = get_u64(r);
	uint8_t node = get_u8(r), n = get_u8(r);
	struct search *s = a->deadlocks.searches, *end = s + SEARCHES;
	struct edge edges[EDGES_MAX];

	for (unsigned i = 0; i < n; i++)
		if (i == EDGES_MAX || !get_edge(r, from, &edges[i]))
			return;
	while (s < end && s->number != number)
		s++;
	if (!reader_done(r) || s == end || node >= s->n_nodes)
		return;
	s->unanswered -= s->unanswered != 0; /* a frame may come twice */
	take_edges(a, s, node, edges, n);
	advance(a, s);
}

/* ---- searches of waits ---- */

/* Returns when the search's record may be reused. It is kept while answers are missing, and while a program has yet to
 * fetch the result. */
static uint64_t free_at(const struct search *s)
{
	return s->unanswered || s->slot ? s->until_ns : 0;
}

static struct search *free_soonest(struct search *searches, unsigned n)
{
	struct search *best = searches;

	for (struct search *s = searches; s < searches + n && free_at(best); s++)
		if (free_at(s) < free_at(best))
			best = s;
	return best;
}

/* Begins one of the searches that are due for this wait. The search for its certain holds comes first. */
static void begin_for_wait(struct agent *a, struct search *s, struct reported_wait *w)
{
	bool possible = !w->certain_due;

	if (possible)
		w->possible_due = false;
	w->certain_due = false;
	begin(a, s, &w->wanted, edges_rank(a, w, possible));
}

/* The waits are served round robin, so that each gets its turn when there are more waits than search records. */
void deadlock_tick(struct agent *a)
{
	struct deadlocks *d = &a->deadlocks;

	for (uint32_t passed = 0; d->any_due && passed < d->waits_high;) {
		struct reported_wait *w = &d->waits[d->next_due % d->waits_high];
		struct search *s =
			w->certain_due || w->possible_due ? free_soonest(d->searches, SEARCHES_OF_WAITS) : NULL;

		if (!s) {
			d->next_due++;
			passed++;
		} else if (free_at(s) <= a->now_ns) {
			begin_for_wait(a, s, w);
		} else {
			return;
		}
	}
	d->any_due = false;
}

uint64_t deadlock_wake_at(const struct agent *a)
{
	const struct deadlocks *d = &a->deadlocks;

	return d->any_due ? MAX(free_at(free_soonest(d->searches, SEARCHES_OF_WAITS)), a->now_ns) : NEVER;
}

/* ---- searches of programs ---- */

/* Returns the search for a program's question, and begins it if it is new or an answer seems lost. Returns NULL if no
 * record is free, or if the cycle that the program has begun to read is gone. */
static struct search *search_for(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	struct search *all = a->deadlocks.searches + SEARCHES_OF_WAITS, *s = all;
	struct wanted_lock lock = { .access.mode = LOCK_MODE_EX, .key_len = r->key_len };

	while (s < all + SEARCHES_OF_PROGRAMS && (s->slot != slot || s->question != r->question))
		s++;
	if (s == all + SEARCHES_OF_PROGRAMS)
		s = free_soonest(all, SEARCHES_OF_PROGRAMS);
	else if (!s->unanswered || a->now_ns < s->until_ns)
		return s;
	if (r->offset || free_at(s) > a->now_ns)
		return NULL;
	s->slot = slot;
	s->question = r->question;
	memcpy(lock.key, r->key, r->key_len);
	begin(a, s, &lock, (struct edge_rank){ .standing = RANK_ANY });
	return s;
}

void deadlock_request(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	struct search *s = search_for(a, slot, r);
	struct ring_completion completion = { .call = r->call, .result = !s || s->unanswered ? -EAGAIN : 0 };
	unsigned i = r->offset / sizeof(struct deadlock_member);

	if (s && s->stage == SEARCH_FOUND && i < s->n_members) {
		struct deadlock_member member = deadlock_member(s, i);
		size_t at = r->offset % sizeof(member), end = offsetof(struct deadlock_member, key) + member.key_len;

		completion.result = s->n_members;
		memcpy(completion.piece, (const uint8_t *)&member + at, DEADLOCK_PIECE);
		if (i + 1 == s->n_members && at + DEADLOCK_PIECE >= end) /* the program has read all of it */
			s->until_ns = 0;
	} else if (completion.result == 0) {
		s->until_ns = 0;
	}
	session_complete(a, slot, &completion);
}
