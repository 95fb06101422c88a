/* SPDX-License-Identifier: Apache-2.0 */
/* transport_tcp: the transport of a connection by its own socket. */
#include "net/transport.h"

#include <sys/socket.h>

#include "lib/base/base.h"

/*
 * Writes what the socket takes at once, because a send through the loop would cost an extra turn. An error is ignored
 * here: the loop's send fails again, and reports it at a time when the handler may be called.
 */
static size_t send_now(const struct transport *t)
{
	ssize_t n = send(t->fd, t->queued.bytes, t->queued.len, MSG_NOSIGNAL | MSG_DONTWAIT);

	return n < 0 ? 0 : (size_t)n;
}

static void tcp_send(struct transport *t)
{
	struct stream_buffer all = t->queued;
	size_t sent;

	ASSERT(!t->in_flight.len);
	if (!all.len)
		return;
	sent = send_now(t);
	t->sent += sent;
	if (sent == all.len) {
		stream_empty(&t->queued);
		return;
	}
	if (loop_send(t->loop, t->fd, all.bytes + sent, all.len - sent, t->tag) < 0) {
		/*
		 * Memory is short, so the rest stays queued. If that lasts, the backlog limit or a timeout ends the
		 * link.
		 */
		memmove(all.bytes, all.bytes + sent, all.len - sent);
		t->queued.len -= sent;
		return;
	}
	t->sent += all.len - sent;
	t->queued = t->in_flight;
	t->in_flight = all;
}

static void tcp_receive(struct transport *t, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	t->received += len;
	t->handler->arrived(t, bytes, len, now_ns);
}

/* TCP has nothing to drain, because the loop reports the end of a socket after its last bytes. */
static void tcp_drain(struct transport *)
{
}

const struct transport_ops transport_tcp = { .send = tcp_send, .receive = tcp_receive, .drain = tcp_drain };

void transport_send_last(struct transport *t)
{
	if (t->queued.len && !t->in_flight.len)
		(void)send_now(t);
}

void transport_sent(struct transport *t, int result, uint64_t now_ns)
{
	char reason[128];

	if (result < 0) {
		snprintf(reason, sizeof(reason), "sending failed: %s", strerror(-result));
		t->handler->failed(t, reason, now_ns);
		return;
	}
	stream_empty(&t->in_flight);
	t->handler->writable(t);
}
