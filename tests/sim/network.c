/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Simulated links between hosts. As link.h promises, a connection delivers whole frames in order. When it breaks, all
 * frames after some point are lost, and each side notices at a different time. In a run with `plan.datagrams`, single
 * frames are also lost, duplicated and reordered.
 */
#include "tests/sim/sim.h"

#include "net/link/hello_check.h"

#define CONNECT_NS (20 * MS) /* mean time between connection attempts */

static struct link_state *link_state_of(struct sim *s, uint16_t a, uint16_t b)
{
	return &s->link_state[MIN(a, b)][MAX(a, b)];
}

static void pump_at(struct sim *s, uint16_t from, uint16_t to, uint64_t at)
{
	struct pipe *p = &s->pipe[from][to];

	if (p->pump_at > s->now_ns && p->pump_at <= at)
		return;
	p->pump_at = at;
	sim_at(s, at, (struct event){ .kind = EVENT_PUMP, .a = from, .b = to });
}

static struct packet *packet_new(uint8_t kind, uint16_t from, uint64_t connection, const void *bytes, size_t len)
{
	struct packet *p = malloc(sizeof(*p) + len);

	ASSERT(p);
	*p = (struct packet){ .kind = kind, .from = from, .connection = connection, .len = (uint32_t)len };
	if (len)
		memcpy(p->bytes, bytes, len);
	return p;
}

static uint64_t travel_ns(struct sim *s, const struct pipe *pipe)
{
	uint64_t t = s->plan.latency_ns + sim_pick(s, 0, s->plan.jitter_ns) + pipe->slow_ns;

	return sim_chance(s, 1, 500) ? t + 10 * sim_about(s, s->plan.jitter_ns) : t;
}

/* Queues a packet for host `to`, by arrival time. With `keep_place`, it overtakes no earlier in-order packet. */
static void post(struct sim *s, uint16_t to, struct packet *p, uint64_t more_ns, bool keep_place)
{
	struct pipe *pipe = &s->pipe[p->from][to];
	struct packet **at = &pipe->head;
	uint64_t takes = travel_ns(s, pipe);

	if (faults_over(s)) /* after the faults, keep delays well below the election timeout */
		takes = MIN(takes, s->plan.heartbeat_ns / 2);
	p->at = s->now_ns + takes + more_ns;
	if (keep_place) {
		p->at = MAX(p->at, pipe->last_at);
		pipe->last_at = p->at;
	}
	if (pipe->tail && pipe->tail->at <= p->at)
		at = &pipe->tail->next;
	else
		while (*at && (*at)->at <= p->at)
			at = &(*at)->next;
	p->next = *at;
	*at = p;
	if (!p->next)
		pipe->tail = p;
	else
		sim_mark(s, MARK_FRAME_OVERTOOK);
	pump_at(s, p->from, to, pipe->head->at);
}

static void post_frame(struct sim *s, uint16_t from, uint16_t to, uint64_t connection, const void *bytes, size_t len)
{
	bool rough = s->plan.datagrams && !faults_over(s);
	bool late = rough && sim_chance(s, s->plan.late, 1000000);
	bool overtaken = late || (rough && sim_chance(s, s->plan.overtake, 1000000));
	struct packet *p = packet_new(PACKET_FRAME, from, connection, bytes, len);

	if (late)
		sim_mark(s, MARK_FRAME_LATE);
	if (overtaken)
		held_disturb(s);
	post(s, to, p, late ? sim_pick(s, 1, 4) * s->plan.leader_lease_ns : 0, !overtaken);
}

static void transmit(struct sim *s, const struct host *from, uint16_t to, const void *bytes, size_t len)
{
	struct link_state *w = link_state_of(s, from->id, to);
	bool rough = s->plan.datagrams && !faults_over(s);

	trace_frame(s, "->", from->id, to, bytes, len);
	s->history = hash_bytes(s->history ^ s->now_ns, bytes, len);
	if (!w->is_up || w->connection != from->up[to])
		return; /* drop the frame: the connection is closed, though the sender has not noticed */
	if (rough && sim_chance(s, s->plan.lose, 1000000)) {
		sim_mark(s, MARK_FRAME_LOST);
		held_disturb(s);
		return;
	}
	post_frame(s, from->id, to, w->connection, bytes, len);
	if (rough && sim_chance(s, s->plan.twice, 1000000)) {
		sim_mark(s, MARK_FRAME_DOUBLED);
		post_frame(s, from->id, to, w->connection, bytes, len);
	}
}

void network_forget_held(struct sim *s, uint16_t from, uint16_t to)
{
	struct packet *p;

	while ((p = s->pipe[from][to].held)) {
		s->pipe[from][to].held = p->next;
		free(p);
	}
}

void network_push(struct sim *s, const struct host *from, uint16_t to)
{
	for (const struct packet *p = s->pipe[from->id][to].held; p; p = p->next) {
		if (host_clock(s, from) > p->at)
			sim_mark(s, MARK_FRAME_HELD);
		transmit(s, from, to, p->bytes, p->len);
	}
	network_forget_held(s, from->id, to);
}

/* Handles ACTION_SEND for one receiver, as the real event loop and link do: it sends the frame or holds it back. */
void network_send(struct sim *s, struct host *from, uint16_t to, const void *bytes, size_t len, bool is_held)
{
	struct packet **end = &s->pipe[from->id][to].held;

	if (!from->up[to])
		return;
	held_note_frame(s, to, bytes, len);
	if (!is_held) {
		network_push(s, from, to);
		transmit(s, from, to, bytes, len);
		return;
	}
	trace_frame(s, "holds", from->id, to, bytes, len);
	while (*end)
		end = &(*end)->next;
	*end = packet_new(PACKET_FRAME, from->id, from->up[to], bytes, len);
	(*end)->at = host_clock(s, from);
}

void network_pump(struct sim *s, uint16_t from, uint16_t to)
{
	struct pipe *pipe = &s->pipe[from][to];

	while (pipe->head && pipe->head->at <= s->now_ns && !pipe->blocked) {
		struct packet *p = pipe->head;

		pipe->head = p->next;
		if (!pipe->head)
			pipe->tail = NULL;
		p->next = NULL;
		host_receive(s, &s->host[to], p);
	}
	if (pipe->head && !pipe->blocked)
		pump_at(s, from, to, MAX(pipe->head->at, s->now_ns + 1));
}

void network_block(struct sim *s, uint16_t from, uint16_t to, int more)
{
	struct pipe *pipe = &s->pipe[from][to];

	pipe->blocked = (unsigned)((int)pipe->blocked + more);
	if (pipe->blocked || !pipe->head)
		return;
	if (s->now_ns > pipe->head->at + s->plan.leader_lease_ns)
		sim_mark(s, MARK_FRAME_LATE);
	pump_at(s, from, to, MAX(pipe->head->at, s->now_ns + s->plan.latency_ns + 1));
}

/* ---- connections ---- */

static void try_once(struct sim *s, uint16_t a, uint16_t b)
{
	sim_at(s, s->now_ns + sim_about(s, CONNECT_NS),
	       (struct event){ .kind = EVENT_CONNECT, .a = MIN(a, b), .b = MAX(a, b) });
}

/* Schedules a connection attempt, except between two permanent observers: those connect only when an agent asks. */
static void try_later(struct sim *s, uint16_t a, uint16_t b)
{
	if (s->plan.voters_ns || MIN(a, b) <= s->plan.voters)
		try_once(s, a, b);
}

void network_ask_for_link(struct sim *s, uint16_t from, uint16_t to)
{
	CHECK(s, to && to <= s->n_hosts && to != from, "host %u asks for a link to host %u", from, to);
	if (!s->plan.firewall && !s->plan.voters_ns)
		try_once(s, from, to);
}

void network_start(struct sim *s)
{
	for (uint16_t a = 1; a <= s->n_hosts; a++)
		for (uint16_t b = (uint16_t)(a + 1); b <= s->n_hosts; b++)
			try_later(s, a, b);
}

static void say_hello(struct sim *s, uint16_t from, uint16_t to, uint64_t connection)
{
	struct wire_hello hello = agent_hello(s->host[from].agent);
	int len;

	CHECK(s, hello.from == from, "host %u says hello as %u", from, hello.from);
	hello.to = to;
	link_state_of(s, from, to)->said_votes[from > to] = hello.votes;
	len = wire_put_hello(s->frame, sizeof(s->frame), &hello);
	CHECK(s, len > 0, "a hello does not encode: %d", len);
	post(s, to, packet_new(PACKET_HELLO, from, connection, s->frame, (size_t)len), 0, true);
}

/* Whether `h` accepts a link from `other`, whose list of voters may differ. The rule is that of hello_exchange.c. */
static bool admits(const struct host *h, const struct host *other)
{
	struct wire_hello ours = agent_hello(h->agent), theirs = agent_hello(other->agent);
	struct cluster_settings our_terms = agent_cluster_settings(h->agent), their_terms = agent_cluster_settings(other->agent);

	if (!ours.history)
		ours.history = h->remembers;
	return ours.voters_id == theirs.voters_id || link_may_differ(&ours, &our_terms, &theirs, &their_terms);
}

void network_connect(struct sim *s, uint16_t a, uint16_t b)
{
	struct link_state *w = link_state_of(s, a, b);
	const struct host *ha = &s->host[a], *hb = &s->host[b];

	if (w->is_up)
		return;
	if (!ha->agent || !hb->agent || ha->paused_until > s->now_ns || hb->paused_until > s->now_ns ||
	    s->pipe[a][b].blocked || s->pipe[b][a].blocked) {
		try_later(s, a, b);
		return;
	}
	if (!admits(ha, hb) || !admits(hb, ha)) {
		sim_mark(s, MARK_LINK_REFUSED);
		try_later(s, a, b);
		return;
	}
	w->is_up = true;
	w->connection++;
	say_hello(s, a, b, w->connection);
	say_hello(s, b, a, w->connection);
}

/* Closes one direction of a connection, and drops the packets after a random point. */
static void cut(struct sim *s, uint16_t from, uint16_t to, uint64_t connection)
{
	struct pipe *pipe = &s->pipe[from][to];
	struct packet **at = &pipe->head, *gone, *last = NULL;
	unsigned n = 0, keep;

	for (gone = pipe->head; gone; gone = gone->next)
		n++;
	keep = (unsigned)sim_pick(s, 0, n);
	/* Keep the packets of older connections, because the receiver must see their ends. */
	while (*at && (keep || (*at)->connection != connection)) {
		keep -= keep ? 1 : 0;
		last = *at;
		at = &(*at)->next;
	}
	while ((gone = *at)) {
		*at = gone->next;
		free(gone);
	}
	pipe->tail = last;
	pipe->last_at = last ? MAX(last->at, s->now_ns) : s->now_ns;
	post(s, to, packet_new(PACKET_END, from, connection, NULL, 0), 0, true);
}

void network_reset(struct sim *s, uint16_t a, uint16_t b)
{
	struct link_state *w = link_state_of(s, a, b);

	if (!w->is_up)
		return;
	w->is_up = false;
	cut(s, a, b, w->connection);
	cut(s, b, a, w->connection);
	try_later(s, a, b);
}

/* Closes the link from `h` to `other`. Host `h` gets the link-down event even if nothing arrives from its peer. */
void network_close(struct sim *s, struct host *h, uint16_t other)
{
	network_reset(s, h->id, other);
	if (h->up[other] && s->pipe[other][h->id].blocked)
		host_receive(s, h, packet_new(PACKET_END, other, h->up[other], NULL, 0));
}

/* Reconnects if the host's vote has changed since its hello, as hello_exchange.c does when a link comes up. */
void network_reset_if_vote_changed(struct sim *s, const struct host *h, uint16_t other)
{
	const struct link_state *w = link_state_of(s, h->id, other);

	if (w->connection == h->up[other] && w->said_votes[h->id > other] != agent_hello(h->agent).votes)
		network_reset(s, h->id, other);
}

static void empty(struct pipe *pipe)
{
	struct packet *p;

	while ((p = pipe->head)) {
		pipe->head = p->next;
		free(p);
	}
	pipe->tail = NULL;
}

/* Closes a dead agent's links. Frames that it has sent still arrive; held-back and incoming frames are lost. */
void network_host_died(struct sim *s, struct host *h)
{
	held_disturb(s);
	for (uint16_t other = 1; other <= s->n_hosts; other++) {
		struct link_state *w = link_state_of(s, h->id, other);

		if (other == h->id)
			continue;
		empty(&s->pipe[other][h->id]);
		network_forget_held(s, h->id, other);
		h->up[other] = 0;
		if (!w->is_up)
			continue;
		w->is_up = false;
		post(s, other, packet_new(PACKET_END, h->id, w->connection, NULL, 0), 0, true);
		try_later(s, h->id, other);
	}
}

void network_drop(struct sim *s)
{
	for (uint16_t a = 1; a <= s->n_hosts; a++)
		for (uint16_t b = 1; b <= s->n_hosts; b++) {
			empty(&s->pipe[a][b]);
			network_forget_held(s, a, b);
		}
}
