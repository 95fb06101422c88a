/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transport_rdma: a link that is up changes over from TCP to RDMA, and back when that fails. Only the bytes below the seal
 * change their way; links above notice nothing.
 *
 *     dialling side                                           the other side
 *     CARD: my pair                         -- TCP -->
 *                                           <-- TCP --        CARD: my pair, connected to yours; or no
 *     connects its pair; a full message     -- RDMA ->
 *                                           <- RDMA --        a full message: large packets get through both ways
 *     "so many bytes of mine come by TCP"   -- RDMA ->
 *     all later bytes                       -- RDMA ->
 *                                           <- RDMA --        the same
 *
 * When a pair fails, or nothing that was sent is taken for STALL_MS, a side returns to TCP: "so many bytes of yours I
 * have by RDMA", 8 bytes behind those that it had announced. The other side does the same, and each goes on from the
 * byte that the other one lacks. A side that hears that word first has had no failure yet, but returns, too. If a pair
 * fails while the two change over, one side does not know what the other has seen, and the link ends; it is dialled
 * again at once.
 *
 * The TCP connection stays open all the time. It ends at once when the other agent dies.
 */
#include "net/rdma/rdma_path.h"

#define STALL_MS 100u  /* longer than a busy host takes; locks wait for as long when a cable is cut */
#define CHANGE_MS 200u /* from our last byte by TCP until the other side's */
#define CHECK_MS 1000u /* somebody who removes the device waits for so long */
#define POLL_LOOKS 64u /* about as long as the rest of an idle turn, with its two system calls */

/* ---- out ---- */

/* Our next bytes go by RDMA, if the loop has sent the last ones by TCP. */
static void turn_out(struct links *ls, struct connection *c)
{
	struct rdma_path *w = c->way;

	if (w->out || !w->turns || !w->pair || c->in_flight.len)
		return;
	w->out = pair_send(w->pair, &c->sent, POSITION) == POSITION;
	w->due_ns = ls->verbs.now_ns + CHANGE_MS * NS_PER_MS;
	ls->verbs.next_ns = 0;
}

bool link_verbs_carry(struct links *ls, struct connection *c)
{
	struct rdma_path *w = c->way;
	struct stream_buffer rest;
	size_t sent;

	if (!w)
		return false;
	turn_out(ls, c);
	if (!w->out)
		return false;
	if (!w->pair || !c->queued.len)
		return true;
	sent = pair_send(w->pair, c->queued.bytes, c->queued.len);
	if (!w->sending)
		rdma_look_at(ls, w, ls->verbs.now_ns + STALL_MS * NS_PER_MS);
	w->sending = true;
	if (sent == c->queued.len) {
		stream_empty(&c->queued);
		return true;
	}
	/* There is no room for the rest: it flies when the bell rings. */
	rest = c->queued;
	c->queued = c->in_flight;
	c->in_flight = rest;
	w->flown = sent;
	ls->verbs.waiting = true;
	return true;
}

static void send_rest(struct links *ls, struct connection *c)
{
	struct rdma_path *w = c->way;

	if (c->phase != UP || !w || !w->out || !w->pair || !c->in_flight.len)
		return;
	w->flown += pair_send(w->pair, c->in_flight.bytes + w->flown, c->in_flight.len - w->flown);
	if (w->flown < c->in_flight.len) {
		ls->verbs.waiting = true;
		return;
	}
	stream_empty(&c->in_flight);
	link_push(ls, c);
}

/* ---- in ---- */

static void heard(struct links *ls, struct connection *c, const struct verbs_message *m, uint64_t now_ns)
{
	struct rdma_path *w = c->way;

	if (w->messages < 3)
		w->messages++;
	if (w->messages == 1) { /* the probe */
		w->turns = c->dialled;
		if (c->dialled)
			turn_out(ls, c);
		else
			rdma_send_probe(c);
	} else if (w->messages == 2) {
		if (m->len == POSITION)
			memcpy(&w->in_from, m->bytes, POSITION);
		if (m->len != POSITION || w->in_from < c->received) {
			end(ls, c, now_ns, "what it says by RDMA makes no sense");
			return;
		}
		w->turns = true;
		turn_out(ls, c);
		ls->verbs.next_ns = 0;
	} else if (c->received == w->in_from) {
		link_arrived(ls, c, m->bytes, m->len, now_ns);
	} else if (w->early.len + m->len > LINK_BACKLOG || !stream_append(&w->early, m->bytes, m->len)) {
		end(ls, c, now_ns, "out of memory");
	}
}

void link_hear_verbs(struct links *ls)
{
	struct verbs_message m;

	while (ls->verbs.device && verbs_look(ls->verbs.device)) {
		uint64_t now_ns = loop_now_ns();

		while (verbs_next(ls->verbs.device, &m)) {
			ls->verbs.messages++;
			heard(ls, &ls->connections[pair_tag(m.pair)], &m, now_ns);
		}
	}
}

/* ---- time ---- */

static void watch(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct rdma_path *w = c->way;
	uint64_t taken = pair_taken(w->pair);

	if (taken == pair_sent(w->pair)) {
		w->sending = false;
	} else if (taken != w->taken) {
		rdma_look_at(ls, w, now_ns + STALL_MS * NS_PER_MS);
	} else if (now_ns >= w->due_ns) {
		rdma_fall_back(ls, c, false, "nothing gets through", now_ns);
		return;
	} else {
		rdma_look_at(ls, w, w->due_ns);
	}
	w->taken = taken;
}

static void look_after(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct rdma_path *w = c->way;
	struct peer *p = find_peer(ls, c->host);

	if (!w && c->dialled && p->rdma_at_ns <= now_ns) {
		rdma_offer(ls, c, now_ns);
	} else if (!w && c->dialled) {
		ls->verbs.next_ns = MIN(ls->verbs.next_ns, p->rdma_at_ns);
	} else if (!w) {
		rdma_expect_offer(ls, c);
	} else if (!w->pair) {
		return;
	} else if (pair_failure(w->pair)) {
		rdma_fall_back(ls, c, false, pair_failure(w->pair), now_ns);
	} else if (rdma_is_changed(w)) {
		if (!w->told_ns) {
			w->told_ns = now_ns;
			ls->verbs.had_any = p->had_rdma = true;
			ls->verbs.why_not = p->why_no_rdma = NULL;
			rdma_tell(ls, c, true, NULL);
		}
		watch(ls, c, now_ns);
	} else if (now_ns >= w->due_ns) {
		rdma_fall_back(ls, c, false, "RDMA does not get through", now_ns);
	} else {
		rdma_look_at(ls, w, w->due_ns);
	}
}

void link_verbs_bell(struct links *ls, uint32_t which)
{
	if (which == LINK_FAULT) {
		verbs_faulty(ls->verbs.device);
		return;
	}
	verbs_rang(ls->verbs.device);
	link_hear_verbs(ls);
}

void link_verbs_flushed(struct links *ls)
{
	if (ls->verbs.device)
		verbs_silence(ls->verbs.device);
}

void links_poll(struct links *ls)
{
	for (unsigned i = 0; i < POLL_LOOKS && ls->verbs.device; i++)
		if (verbs_look(ls->verbs.device)) {
			link_hear_verbs(ls);
			return;
		}
}

uint64_t links_messages(const struct links *ls)
{
	return ls->verbs.messages;
}

uint64_t links_sleep(struct links *ls, uint64_t until_ns)
{
	if (ls->verbs.device && !verbs_arm(ls->verbs.device))
		return 0;
	return ls->config.rdma ? MIN(until_ns, ls->verbs.next_ns) : until_ns;
}

uint64_t link_verbs_tick(struct links *ls, uint64_t now_ns)
{
	struct link_verbs *v = &ls->verbs;
	bool waiting;

	if (!ls->config.rdma)
		return NEVER;
	v->now_ns = now_ns;
	link_hear_verbs(ls);
	if (v->device && verbs_failed(v->device))
		v->next_ns = 0;
	waiting = v->waiting;
	v->waiting = false;
	for (uint32_t i = 0; i < ls->n_connections && waiting; i++)
		send_rest(ls, &ls->connections[i]);
	if (now_ns < v->next_ns)
		return v->next_ns;
	v->next_ns = v->device ? now_ns + CHECK_MS * NS_PER_MS : NEVER;
	if (v->device)
		verbs_check(v->device);
	for (uint32_t i = 0; i < ls->n_connections; i++)
		if (ls->connections[i].phase == UP && may_use_rdma(ls, &ls->connections[i]))
			look_after(ls, &ls->connections[i], now_ns);
	if (!v->pairs)
		link_verbs_close(ls); /* a device that somebody has open cannot be removed */
	return v->next_ns;
}
