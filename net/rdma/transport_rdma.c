/* SPDX-License-Identifier: Apache-2.0 */
/* transport_rdma: the transport of a connection that has a path. Until a direction has changed over, its bytes still go
 * by TCP. */
#include "net/rdma/internal.h"

/* ---- sending ---- */

static void rdma_send(struct transport *t)
{
	struct rdma_link *l = t->state;
	struct rdma_path *p = l->path;
	struct stream_buffer all = t->queued;
	size_t sent;

	ASSERT(!t->in_flight.len);
	path_turn_out(l);
	if (!p->out) {
		transport_tcp.send(t);
		return;
	}
	if (!p->pair || !all.len)
		return;
	sent = pair_send(p->pair, all.bytes, all.len);
	if (!p->sending)
		path_due_at(l, l->rdma->now_ns + STALL_MS * NS_PER_MS);
	p->sending = true;
	if (sent == all.len) {
		stream_empty(&t->queued);
		return;
	}
	/* The rest has no room, and is sent when the device reports completions. */
	t->queued = t->in_flight;
	t->in_flight = all;
	p->bytes_posted = sent;
	l->rdma->waiting = true;
}

void rdma_send_rest(struct rdma_link *l)
{
	struct transport *t = l->transport;
	struct rdma_path *p = l->path;

	if (!rdma_link_is_up(l) || !p || !p->out || !p->pair || !t->in_flight.len)
		return;
	p->bytes_posted += pair_send(p->pair, t->in_flight.bytes + p->bytes_posted, t->in_flight.len - p->bytes_posted);
	if (p->bytes_posted < t->in_flight.len) {
		l->rdma->waiting = true;
		return;
	}
	stream_empty(&t->in_flight);
	t->handler->writable(t);
}

/* ---- receiving from the socket ---- */

static void deliver_early(struct rdma_link *l, uint64_t now_ns)
{
	struct stream_buffer early = l->path->early;

	l->path->early = (struct stream_buffer){ 0 };
	if (early.len)
		l->transport->handler->arrived(l->transport, early.bytes, early.len, now_ns);
	stream_release(&early);
}

/* Returns how many of the bytes it has taken. */
static size_t receive_some(struct rdma_link *l, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct transport *t = l->transport;

	if (l->path && l->path->in_from == t->received)
		return rdma_receive_position(l, bytes, len, now_ns);
	if (l->path)
		len = MIN(len, l->path->in_from - t->received);
	transport_tcp.receive(t, bytes, len, now_ns);
	if (l->path && l->path->in_from == t->received)
		deliver_early(l, now_ns);
	return len;
}

static void rdma_receive(struct transport *t, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct rdma_link *l = t->state;

	for (size_t at = 0; at < len && rdma_link_is_up(l);) {
		/*
		 * The peer sends its end of TCP by RDMA before any later TCP bytes. So we read the RDMA messages first,
		 * to know whether these bytes are data or a fallback.
		 */
		if (l->path && l->path->in_from == NEVER)
			rdma_receive_all(l->rdma);
		if (rdma_link_is_up(l))
			at += receive_some(l, bytes + at, len - at, now_ns);
	}
}

static void rdma_drain(struct transport *t)
{
	const struct rdma_link *l = t->state;

	rdma_receive_all(l->rdma);
}

const struct transport_ops transport_rdma = { .send = rdma_send, .receive = rdma_receive, .drain = rdma_drain };
