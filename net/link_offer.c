/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_offer: whether a link goes by RDMA. The side that dialled offers it by a card, the other one answers by its own;
 * link_verbs.c says what follows.
 */
#include <errno.h>

#include "link_way.h"

#define PINNED_MAX (64u * 1024 * 1024)
#define PAIRS_MAX (PINNED_MAX / VERBS_PAIR_BYTES)
#define MORE_PEERS 8u            /* that come while the device is open */
#define OFFER_MS 1000u           /* from the first card until bytes go by RDMA */
#define ANSWER_MS (2 * OFFER_MS) /* the same for the other side, which hears of it later */
#define PAUSE_MIN_MS 3000u
#define PAUSE_MAX_MS 48000u /* back within a minute after the way was mended */
#define NONE_MS 600000u     /* where a host never had a device that fits: to look for one takes milliseconds */

static const char no_device[] = "this host has no RDMA device";

/* ---- the device ---- */

void way_tell(struct links *ls, const struct connection *c, bool rdma, const char *reason)
{
	struct link_event event = { .kind = LINK_WAY, .host = c->host, .rdma = rdma, .reason = reason };

	ls->handler(ls->context, &event);
}

/* Once: most reasons are the same for all hosts, and each comes again with each try. */
static void tell_why_not(struct links *ls, const struct connection *c, const char *why)
{
	struct peer *p = find_peer(ls, c->host);
	bool known = why == ls->verbs.why_not || why == p->why_no_rdma;

	ls->verbs.why_not = p->why_no_rdma = why;
	if (!known)
		way_tell(ls, c, false, why);
}

static int open_device(struct links *ls, const union address *own, const char **ret_why)
{
	struct link_verbs *v = &ls->verbs;
	int rc, fds[2];

	*ret_why = v->why_none;
	if (v->now_ns < v->none_until_ns)
		return -ENODEV;
	rc = verbs_open(&v->device, own, MIN(ls->n_peers + MORE_PEERS, PAIRS_MAX), ret_why);
	if (rc) {
		v->why_none = *ret_why;
		v->none_until_ns = v->now_ns + (v->had_any ? PAUSE_MIN_MS : NONE_MS) * NS_PER_MS;
		return rc;
	}
	verbs_bells(ls->verbs.device, fds);
	for (unsigned i = 0; i < ARRAY_LEN(fds) && !rc; i++)
		rc = loop_poll(ls->loop, fds[i], LINK_TAG << 56 | (i ? LINK_FAULT : LINK_BELL));
	if (rc) {
		*ret_why = "out of memory";
		link_verbs_close(ls);
	}
	return rc;
}

void link_verbs_close(struct links *ls)
{
	int fds[2];

	if (!ls->verbs.device)
		return;
	verbs_bells(ls->verbs.device, fds);
	loop_forget(ls->loop, fds[0]);
	loop_forget(ls->loop, fds[1]);
	verbs_close(ls->verbs.device);
	ls->verbs.device = NULL;
}

/* ---- pairs ---- */

void way_look_at(struct links *ls, struct link_way *w, uint64_t due_ns)
{
	w->due_ns = due_ns;
	ls->verbs.next_ns = MIN(ls->verbs.next_ns, due_ns);
}

void way_close_pair(struct links *ls, struct link_way *w)
{
	if (w->pair)
		ls->verbs.pairs--;
	pair_close(w->pair);
	w->pair = NULL;
}

void link_verbs_end(struct links *ls, struct connection *c)
{
	struct link_way *w = c->way;

	if (!w)
		return;
	way_close_pair(ls, w);
	stream_release(&w->early);
	stream_release(&w->kept);
	free(w);
	c->way = NULL;
}

void way_pause(struct links *ls, struct connection *c, bool lived, uint64_t now_ns)
{
	struct peer *p = find_peer(ls, c->host);

	p->rdma_pause_ms = lived || !p->rdma_pause_ms ? PAUSE_MIN_MS : MIN(2 * p->rdma_pause_ms, PAUSE_MAX_MS);
	p->rdma_at_ns = now_ns + p->rdma_pause_ms * NS_PER_MS;
	ls->verbs.next_ns = MIN(ls->verbs.next_ns, p->rdma_at_ns);
}

void way_give_up(struct links *ls, struct connection *c, const char *why, uint64_t now_ns)
{
	link_verbs_end(ls, c);
	way_pause(ls, c, false, now_ns);
	tell_why_not(ls, c, why);
}

/* Observers leave room for the voters, without whom nothing goes. */
static bool has_room(const struct links *ls, const struct connection *c)
{
	const struct link_peer *p = &find_peer(ls, c->host)->is;

	return p->dial || p->knock || ls->verbs.pairs + PAXOS_VOTERS_MAX < PAIRS_MAX;
}

static int make_way(struct links *ls, struct connection *c, struct wire_card *ret_card, const char **ret_why)
{
	uint32_t tag = (uint32_t)(c - ls->connections);
	union address own = { 0 };
	socklen_t len = sizeof(own);
	struct link_way *w;
	int rc = 0;

	if (!has_room(ls, c)) {
		*ret_why = "as much memory as may be pinned for RDMA is in use (64 MiB): other links go by TCP";
		return -ENOSPC;
	}
	(void)getsockname(c->fd, &own.any, &len);
	if (!ls->verbs.device)
		rc = open_device(ls, &own, ret_why);
	if (rc)
		return rc;
	w = calloc(1, sizeof(*w));
	*ret_why = "out of memory";
	rc = w ? pair_open(&w->pair, ls->verbs.device, &own, tag, ret_card, ret_why) : -ENOMEM;
	if (rc) {
		free(w);
		return rc;
	}
	w->number = ret_card->pair;
	w->in_from = NEVER;
	c->way = w;
	ls->verbs.pairs++;
	return 0;
}

/* ---- cards ---- */

static bool say_card(struct links *ls, struct connection *c, const struct wire_card *card)
{
	unsigned char frame[WIRE_CARD_SIZE];

	return link_enqueue(ls, c, frame, (size_t)wire_put_card(frame, sizeof(frame), card));
}

void way_offer(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct wire_card card;
	const char *why = no_device;

	if (!verbs_exist() || make_way(ls, c, &card, &why) < 0 || !say_card(ls, c, &card)) {
		tell_why_not(ls, c, why);
		link_verbs_end(ls, c);
		way_pause(ls, c, false, now_ns);
		return;
	}
	way_look_at(ls, c->way, now_ns + OFFER_MS * NS_PER_MS);
}

void way_expect_offer(struct links *ls, const struct connection *c)
{
	if (!ls->verbs.looked && !verbs_exist())
		tell_why_not(ls, c, no_device);
	ls->verbs.looked = true;
}

/* To connect waits for nothing only when TCP has just gone the same way: then the kernel knows the hardware address. */
static int connect_to(struct connection *c, const struct wire_card *theirs, const char **ret_why)
{
	union address peer = { 0 };
	socklen_t len = sizeof(peer);
	int rc;

	ASSERT(c->way);
	*ret_why = "its connection has ended";
	if (getpeername(c->fd, &peer.any, &len))
		return -ENOTCONN;
	*ret_why = pair_cannot_reach(c->way->pair, theirs, &peer);
	if (*ret_why)
		return -EADDRNOTAVAIL;
	rc = pair_connect(c->way->pair, theirs);
	*ret_why = "the RDMA devices of the two hosts cannot be connected";
	return rc;
}

/* A full one: smaller ones may get through where an MTU is wrong. */
void way_send_probe(struct connection *c)
{
	static const unsigned char zeros[VERBS_MESSAGE];

	(void)pair_send(c->way->pair, zeros, sizeof(zeros));
}

static void answer_offer(struct links *ls, struct connection *c, const struct wire_card *theirs, uint64_t now_ns)
{
	struct wire_card card = { 0 };
	const char *why = no_device;
	bool able = ls->config.rdma && verbs_exist();

	link_verbs_end(ls, c); /* of an earlier offer */
	if (able && (make_way(ls, c, &card, &why) < 0 || connect_to(c, theirs, &why) < 0)) {
		link_verbs_end(ls, c);
		card = (struct wire_card){ 0 };
		tell_why_not(ls, c, why);
	}
	card.answers = theirs->pair;
	if (!say_card(ls, c, &card))
		link_verbs_end(ls, c);
	else if (c->way)
		way_look_at(ls, c->way, now_ns + ANSWER_MS * NS_PER_MS);
}

static void answered(struct links *ls, struct connection *c, const struct wire_card *theirs, uint64_t now_ns)
{
	const char *why = "the other host has no RDMA device, or does not use it: its log says why";

	if (!c->way || c->way->number != theirs->answers || c->way->messages)
		return; /* to an offer that was given up */
	if (theirs->pair && connect_to(c, theirs, &why) == 0) {
		way_send_probe(c);
		return;
	}
	way_give_up(ls, c, why, now_ns);
	if (!theirs->pair && !find_peer(ls, c->host)->had_rdma)
		find_peer(ls, c->host)->rdma_at_ns = now_ns + NONE_MS * NS_PER_MS;
}

void link_card(struct links *ls, struct connection *c, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct wire_card card;

	if (wire_get_card(frame, len, &card) < 0 || (c->way && (c->way->out || c->way->in_from != NEVER)))
		end(ls, c, now_ns, "it offered RDMA at a time or in a way that makes no sense");
	else if (c->dialled)
		answered(ls, c, &card, now_ns);
	else
		answer_offer(ls, c, &card, now_ns);
}
