/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transport_tcp: how the bytes of a connection go to the other host: by TCP, unless transport_rdma.c takes them. They are sealed, or not; it is the same
 * here. What comes in is handed to link_arrived().
 */
#include <errno.h>

#include "net/link/internal.h"

/* What the socket takes at once is gone without the loop: to hear of its completion would cost a turn. An error is
 * met again by the loop, which tells of it when the handler may be called. */
static size_t send_now(const struct connection *c)
{
	ssize_t n = send(c->fd, c->queued.bytes, c->queued.len, MSG_NOSIGNAL | MSG_DONTWAIT);

	return n < 0 ? 0 : (size_t)n;
}

void link_carry(struct links *ls, struct connection *c)
{
	struct stream_buffer queued = c->queued;
	size_t sent;

	ASSERT(!c->in_flight.len);
	if (link_verbs_carry(ls, c) || !queued.len)
		return;
	sent = send_now(c);
	c->sent += sent;
	if (sent == queued.len) {
		stream_empty(&c->queued);
		return;
	}
	if (loop_send(ls->loop, c->fd, queued.bytes + sent, queued.len - sent, link_tag(ls, c)) < 0) {
		/* Out of memory: the rest stays queued, and the backlog or the silence ends the link. */
		memmove(queued.bytes, queued.bytes + sent, queued.len - sent);
		c->queued.len -= sent;
		return;
	}
	c->sent += queued.len - sent;
	c->queued = c->in_flight;
	c->in_flight = queued;
}

/* A fresh socket has room for it. */
void link_carry_last(struct connection *c)
{
	if (c->queued.len && !c->in_flight.len)
		(void)send_now(c);
}

void link_carried(struct links *ls, struct connection *c, int result, uint64_t now_ns)
{
	if (result < 0) {
		end(ls, c, now_ns, "sending failed: %s", strerror(-result));
		return;
	}
	stream_empty(&c->in_flight);
	link_push(ls, c);
}
