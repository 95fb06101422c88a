/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdma_negotiate: whether a link goes by RDMA. The side that dialled offers it by a card, the other one answers by its own;
 * transport_rdma.c says what follows.
 */
#include <errno.h>

#include "net/rdma/rdma_path.h"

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

void rdma_tell(struct links *ls, const struct connection *c, bool rdma, const char *reason)
{
	struct link_event event = { .kind = LINK_TRANSPORT, .host = c->host, .rdma = rdma, .reason = reason };

	ls->handler(ls->context, &event);
}

/* Once: most reasons are the same for all hosts, and each comes again with each try. */
static void tell_why_not(struct links *ls, const struct connection *c, const char *why)
{
	struct peer *p = find_peer(ls, c->host);
	bool known = why == ls->verbs.why_not || why == p->why_no_rdma;

	ls->verbs.why_not = p->why_no_rdma = why;
	if (!known)
		rdma_tell(ls, c, false, why);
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

void rdma_look_at(struct links *ls, struct rdma_path *w, uint64_t due_ns)
{
	w->due_ns = due_ns;
	ls->verbs.next_ns = MIN(ls->verbs.next_ns, due_ns);
}

void rdma_close_pair(struct links *ls, struct rdma_path *w)
{
	if (w->pair)
		ls->verbs.pairs--;
	pair_close(w->pair);
	w->pair = NULL;
}

void link_verbs_end(struct links *ls, struct connection *c)
{
	struct rdma_path *w = c->way;

	if (!w)
		return;
	rdma_close_pair(ls, w);
	stream_release(&w->early);
	stream_release(&w->kept);
	free(w);
	c->way = NULL;
}

void rdma_pause(struct links *ls, struct connection *c, bool lived, uint64_t now_ns)
{
	struct peer *p = find_peer(ls, c->host);

	p->rdma_pause_ms = lived || !p->rdma_pause_ms ? PAUSE_MIN_MS : MIN(2 * p->rdma_pause_ms, PAUSE_MAX_MS);
	p->rdma_at_ns = now_ns + p->rdma_pause_ms * NS_PER_MS;
	ls->verbs.next_ns = MIN(ls->verbs.next_ns, p->rdma_at_ns);
}

void rdma_give_up(struct links *ls, struct connection *c, const char *why, uint64_t now_ns)
{
	link_verbs_end(ls, c);
	rdma_pause(ls, c, false, now_ns);
	tell_why_not(ls, c, why);
}

/* Observers leave room for the voters, without whom nothing goes. */
static bool has_room(const struct links *ls, const struct connection *c)
{
	const struct link_peer *p = &find_peer(ls, c->host)->is;

	return p->dial || p->reverse || ls->verbs.pairs + PAXOS_VOTERS_MAX < PAIRS_MAX;
}

static int open_path(struct links *ls, struct connection *c, struct rdma_endpoint *ret_endpoint, const char **ret_why)
{
	uint32_t tag = (uint32_t)(c - ls->connections);
	union address own = { 0 };
	socklen_t len = sizeof(own);
	struct rdma_path *w;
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
	rc = w ? pair_open(&w->pair, ls->verbs.device, &own, tag, ret_endpoint, ret_why) : -ENOMEM;
	if (rc) {
		free(w);
		return rc;
	}
	w->number = ret_endpoint->pair;
	w->in_from = NEVER;
	c->way = w;
	ls->verbs.pairs++;
	return 0;
}

/* ---- cards ---- */

static bool send_endpoint(struct links *ls, struct connection *c, const struct rdma_endpoint *endpoint)
{
	unsigned char frame[WIRE_ENDPOINT_SIZE];

	return link_enqueue(ls, c, frame, (size_t)wire_put_endpoint(frame, sizeof(frame), endpoint));
}

void rdma_offer(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct rdma_endpoint endpoint;
	const char *why = no_device;

	if (!verbs_exist() || open_path(ls, c, &endpoint, &why) < 0 || !send_endpoint(ls, c, &endpoint)) {
		tell_why_not(ls, c, why);
		link_verbs_end(ls, c);
		rdma_pause(ls, c, false, now_ns);
		return;
	}
	rdma_look_at(ls, c->way, now_ns + OFFER_MS * NS_PER_MS);
}

void rdma_expect_offer(struct links *ls, const struct connection *c)
{
	if (!ls->verbs.looked && !verbs_exist())
		tell_why_not(ls, c, no_device);
	ls->verbs.looked = true;
}

/* To connect waits for nothing only when TCP has just gone the same way: then the kernel knows the hardware address. */
static int connect_to(struct connection *c, const struct rdma_endpoint *theirs, const char **ret_why)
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
void rdma_send_probe(struct connection *c)
{
	static const unsigned char zeros[VERBS_MESSAGE];

	(void)pair_send(c->way->pair, zeros, sizeof(zeros));
}

static void answer_offer(struct links *ls, struct connection *c, const struct rdma_endpoint *theirs, uint64_t now_ns)
{
	struct rdma_endpoint endpoint = { 0 };
	const char *why = no_device;
	bool able = ls->config.rdma && verbs_exist();

	link_verbs_end(ls, c); /* of an earlier offer */
	if (able && (open_path(ls, c, &endpoint, &why) < 0 || connect_to(c, theirs, &why) < 0)) {
		link_verbs_end(ls, c);
		endpoint = (struct rdma_endpoint){ 0 };
		tell_why_not(ls, c, why);
	}
	endpoint.answers = theirs->pair;
	if (!send_endpoint(ls, c, &endpoint))
		link_verbs_end(ls, c);
	else if (c->way)
		rdma_look_at(ls, c->way, now_ns + ANSWER_MS * NS_PER_MS);
}

static void answered(struct links *ls, struct connection *c, const struct rdma_endpoint *theirs, uint64_t now_ns)
{
	const char *why = "the other host has no RDMA device, or does not use it: its log says why";

	if (!c->way || c->way->number != theirs->answers || c->way->messages)
		return; /* to an offer that was given up */
	if (theirs->pair && connect_to(c, theirs, &why) == 0) {
		rdma_send_probe(c);
		return;
	}
	rdma_give_up(ls, c, why, now_ns);
	if (!theirs->pair && !find_peer(ls, c->host)->had_rdma)
		find_peer(ls, c->host)->rdma_at_ns = now_ns + NONE_MS * NS_PER_MS;
}

void receive_endpoint(struct links *ls, struct connection *c, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct rdma_endpoint endpoint;

	if (wire_get_endpoint(frame, len, &endpoint) < 0 || (c->way && (c->way->out || c->way->in_from != NEVER)))
		end(ls, c, now_ns, "it offered RDMA at a time or in a way that makes no sense");
	else if (c->dialled)
		answered(ls, c, &endpoint, now_ns);
	else
		answer_offer(ls, c, &endpoint, now_ns);
}
