/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_fallback: from RDMA back to TCP. rdma.h shows what the two sides send. */
#include "net/rdma/internal.h"

#define SETTLED_MS 60000u /* After a path has lasted this long, the pause before a new offer is reset. */

void rdma_fall_back(struct rdma_link *l, bool told, const char *why, uint64_t now_ns)
{
	struct rdma_path *p = l->path;
	bool changed, lived = p->told_ns && now_ns - p->told_ns >= SETTLED_MS * NS_PER_MS;
	char reason[256];
	uint64_t have;

	if (!p->out && p->in_from == NEVER) {
		rdma_give_up(l, why, now_ns);
		return;
	}
	pair_stop(p->pair);
	rdma_receive_all(l->rdma);
	if (!rdma_link_is_up(l))
		return;
	ASSERT(l->path == p); /* An ENDPOINT frame can no longer replace the path. */
	rdma_pause(l, lived, now_ns);
	/*
	 * A fallback works only if the peer is known to have our end of TCP. That is so if the peer fell back first, or
	 * if we dialled, since its position answers ours, or if its device has acknowledged our probe and our position.
	 */
	changed = path_is_complete(p) && (told || l->dialled || pair_taken(p->pair) >= 2);
	have = pair_received(p->pair);
	if (!changed || pair_sent_last(p->pair, &p->kept, &p->kept_from) < 0 ||
	    send(l->transport->fd, &have, POSITION, MSG_NOSIGNAL | MSG_DONTWAIT) != POSITION) {
		snprintf(reason, sizeof(reason), "RDMA: %s", why);
		rdma_link_fail(l, reason, now_ns);
		return;
	}
	l->transport->sent += POSITION;
	path_close_pair(l);
	rdma_report(l, false, why);
}

/* The other side has all bytes before `from`: the rest goes by TCP. */
static void continue_by_tcp(struct rdma_link *l, uint64_t from, uint64_t now_ns)
{
	struct transport *t = l->transport;
	struct rdma_path *p = l->path;
	struct stream_buffer rest = { 0 };
	bool good = from >= p->kept_from && from <= p->kept_from + p->kept.len;

	t->received += POSITION;
	if (!good) {
		rdma_link_fail(l, "RDMA failed, and too much data was lost to resend it over TCP", now_ns);
		return;
	}
	good = stream_append(&rest, p->kept.bytes + (from - p->kept_from), p->kept_from + p->kept.len - from) &&
	       (!t->in_flight.len ||
		stream_append(&rest, t->in_flight.bytes + p->bytes_posted, t->in_flight.len - p->bytes_posted)) &&
	       (!t->queued.len || stream_append(&rest, t->queued.bytes, t->queued.len));
	stream_release(&t->in_flight);
	stream_release(&t->queued);
	t->queued = rest;
	path_close(l);
	if (good)
		t->handler->writable(t);
	else
		rdma_link_fail(l, "out of memory", now_ns);
}

size_t rdma_receive_position(struct rdma_link *l, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct rdma_path *p = l->path;
	size_t n = MIN(len, POSITION - p->position_len);
	uint64_t from;

	memcpy(p->position + p->position_len, bytes, n);
	p->position_len += n;
	if (p->position_len < POSITION)
		return n;
	memcpy(&from, p->position, POSITION);
	if (p->pair)
		rdma_fall_back(l, true, "the peer fell back to TCP", now_ns);
	if (rdma_link_is_up(l) && l->path)
		continue_by_tcp(l, from, now_ns);
	return n;
}
