/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_path: the device, and the life of the path of one link on it. */
#include <errno.h>

#include "net/rdma/internal.h"

#define PINNED_MAX (64u * 1024 * 1024)
#define PAIRS_MAX (PINNED_MAX / VERBS_PAIR_BYTES)
/* room for peers that appear while the device is open: 32 of a relay, 16 for hand-offs, and a few more */
#define MORE_PEERS 56u
#define CHANGE_MS 200u /* from our last byte by TCP until the other side's */
#define PAUSE_MIN_MS 3000u
#define PAUSE_MAX_MS 48000u /* RDMA is back within a minute after a repair */

/* ---- reports ---- */

void rdma_report(const struct rdma_link *l, bool by_rdma, const char *reason)
{
	l->rdma->config.handler->changed(l->rdma->config.context, l->host, by_rdma, reason);
}

/*
 * Reports why a link uses TCP, unless that reason was the last one reported. Most reasons apply to all hosts and recur
 * at each attempt.
 */
void rdma_report_once(struct rdma_link *l, const char *why)
{
	bool known = why == l->rdma->why_not || why == l->why_not;

	l->rdma->why_not = l->why_not = why;
	if (!known)
		rdma_report(l, false, why);
}

/* ---- the device ---- */

static int open_device(struct rdma *r, const union address *own, const char **ret_why)
{
	const struct rdma_config *c = &r->config;
	unsigned peers = c->handler->count_peers(c->context);
	int rc, fds[2];

	*ret_why = r->why_none;
	if (r->now_ns < r->none_until_ns)
		return -ENODEV;
	rc = verbs_open(&r->device, own, MIN(peers + MORE_PEERS, PAIRS_MAX), ret_why);
	if (rc) {
		r->why_none = *ret_why;
		r->none_until_ns = r->now_ns + (r->had_any ? PAUSE_MIN_MS : NO_DEVICE_MS) * NS_PER_MS;
		return rc;
	}
	verbs_event_fds(r->device, fds);
	rc = loop_poll(c->loop, fds[0], c->completion_tag);
	if (!rc)
		rc = loop_poll(c->loop, fds[1], c->fault_tag);
	if (rc) {
		*ret_why = "out of memory";
		rdma_close_device(r);
	}
	return rc;
}

void rdma_close_device(struct rdma *r)
{
	int fds[2];

	if (!r->device)
		return;
	verbs_event_fds(r->device, fds);
	loop_forget(r->config.loop, fds[0]);
	loop_forget(r->config.loop, fds[1]);
	verbs_close(r->device);
	r->device = NULL;
}

/* ---- paths ---- */

/* Returns true if the link may get a queue pair. The last few pairs are reserved for links to voters. */
static bool has_room(const struct rdma_link *l)
{
	const struct rdma_config *c = &l->rdma->config;

	return c->handler->is_essential(c->context, l->host) || l->rdma->pairs + PAXOS_VOTERS_MAX < PAIRS_MAX;
}

int path_open(struct rdma_link *l, struct rdma_endpoint *ret_endpoint, const char **ret_why)
{
	struct rdma *r = l->rdma;
	union address own = { 0 };
	socklen_t len = sizeof(own);
	struct rdma_path *p;
	int rc = 0;

	if (!has_room(l)) {
		*ret_why = "the limit of pinned memory for RDMA (64 MiB) is reached: further links use TCP";
		return -ENOSPC;
	}
	(void)getsockname(l->transport->fd, &own.any, &len);
	if (!r->device)
		rc = open_device(r, &own, ret_why);
	if (rc)
		return rc;
	p = calloc(1, sizeof(*p));
	*ret_why = "out of memory";
	rc = p ? pair_open(&p->pair, r->device, &own, l->host, ret_endpoint, ret_why) : -ENOMEM;
	if (rc) {
		free(p);
		return rc;
	}
	p->number = ret_endpoint->pair;
	p->in_from = NEVER;
	l->path = p;
	r->pairs++;
	return 0;
}

void path_close_pair(struct rdma_link *l)
{
	if (l->path->pair)
		l->rdma->pairs--;
	pair_close(l->path->pair);
	l->path->pair = NULL;
}

void path_close(struct rdma_link *l)
{
	if (!l->path)
		return;
	path_close_pair(l);
	stream_release(&l->path->early);
	stream_release(&l->path->kept);
	free(l->path);
	l->path = NULL;
	l->transport->ops = &transport_tcp;
	l->transport->state = NULL;
}

void path_due_at(struct rdma_link *l, uint64_t due_ns)
{
	l->path->due_ns = due_ns;
	l->rdma->next_ns = MIN(l->rdma->next_ns, due_ns);
}

/* The probe has the full size, because smaller messages may get through where an MTU is wrong. */
void path_send_probe(const struct rdma_link *l)
{
	static const unsigned char zeros[VERBS_MESSAGE];

	(void)pair_send(l->path->pair, zeros, sizeof(zeros));
}

void path_turn_out(struct rdma_link *l)
{
	struct rdma_path *p = l->path;

	if (p->out || !p->turns || !p->pair || l->transport->in_flight.len)
		return;
	p->out = pair_send(p->pair, &l->transport->sent, POSITION) == POSITION;
	p->due_ns = l->rdma->now_ns + CHANGE_MS * NS_PER_MS;
	l->rdma->next_ns = 0;
}

void rdma_pause(struct rdma_link *l, bool lived, uint64_t now_ns)
{
	l->pause_ms = lived || !l->pause_ms ? PAUSE_MIN_MS : MIN(2 * l->pause_ms, PAUSE_MAX_MS);
	l->offer_at_ns = now_ns + l->pause_ms * NS_PER_MS;
	l->rdma->next_ns = MIN(l->rdma->next_ns, l->offer_at_ns);
}

void rdma_give_up(struct rdma_link *l, const char *why, uint64_t now_ns)
{
	path_close(l);
	rdma_pause(l, false, now_ns);
	rdma_report_once(l, why);
}
