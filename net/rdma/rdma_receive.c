/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_receive: the messages of a queue pair. The first is a probe, the second a position, and all later ones are
 * bytes of the stream. */
#include "net/rdma/internal.h"

static void receive_probe(struct rdma_link *l)
{
	l->path->turns = l->dialled;
	if (l->dialled)
		path_turn_out(l);
	else
		path_send_probe(l);
}

static void receive_tcp_end(struct rdma_link *l, const struct verbs_message *m, uint64_t now_ns)
{
	struct rdma_path *p = l->path;

	if (m->len == POSITION)
		memcpy(&p->in_from, m->bytes, POSITION);
	if (m->len != POSITION || p->in_from < l->transport->received) {
		rdma_link_fail(l, "the peer sent an invalid stream position over RDMA", now_ns);
		return;
	}
	p->turns = true;
	path_turn_out(l);
	l->rdma->next_ns = 0;
}

/* Bytes may overtake the last ones by TCP, and then wait for those. */
static void receive_bytes(struct rdma_link *l, const struct verbs_message *m, uint64_t now_ns)
{
	struct transport *t = l->transport;
	struct rdma_path *p = l->path;

	if (t->received == p->in_from)
		t->handler->arrived(t, m->bytes, m->len, now_ns);
	else if (p->early.len + m->len > TRANSPORT_BACKLOG || !stream_append(&p->early, m->bytes, m->len))
		rdma_link_fail(l, "out of memory", now_ns);
}

static void receive_message(struct rdma_link *l, const struct verbs_message *m, uint64_t now_ns)
{
	if (l->path->messages < 3)
		l->path->messages++;
	switch (l->path->messages) {
	case 1: receive_probe(l); break;
	case 2: receive_tcp_end(l, m, now_ns); break;
	default: receive_bytes(l, m, now_ns);
	}
}

void rdma_receive_all(struct rdma *r)
{
	struct verbs_message m;

	while (r->device && verbs_poll_cq(r->device)) {
		uint64_t now_ns = loop_now_ns();

		while (verbs_next(r->device, &m)) {
			r->messages++;
			receive_message(&r->links[pair_tag(m.pair)], &m, now_ns);
		}
	}
}
