/* SPDX-License-Identifier: Apache-2.0 */
/* network: the frames in flight. Frames sent before a link broke may still arrive until the receiver notices. */
#include "tests/sim/spaces/site.h"

struct voter_list voters_of(host_set set)
{
	struct voter_list list = { 0 };

	EACH_OF(h, set)
		list.voters[list.n++] = h->id;
	return list;
}

void network_cut(const struct host *a, const struct host *b)
{
	if (has(site.connected[a->id], b))
		trace("the link of hosts %u and %u breaks", a->id, b->id);
	site.connected[a->id] &= ~set_of(b);
	site.connected[b->id] &= ~set_of(a);
}

void network_send(const struct host *from, uint16_t to, const void *bytes, size_t len)
{
	struct host *receiver = &site.hosts[to];
	struct queue *q = &receiver->from[from->id];
	struct frame *f = &q->at[(q->first + q->n) % QUEUE];

	ASSERT(len <= sizeof(f->bytes));
	if (q->n == QUEUE)
		network_cut(from, receiver);
	if (!has(site.connected[from->id], receiver))
		return;
	f->len = len;
	memcpy(f->bytes, bytes, len);
	q->n++;
}
