/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdma_fallback: from RDMA back to TCP. transport_rdma.c shows what the two sides say.
 */
#include "net/rdma/rdma_path.h"

#define SETTLED_MS 60000u /* a pair that lived that long was good */

void rdma_fall_back(struct links *ls, struct connection *c, bool told, const char *why, uint64_t now_ns)
{
	struct rdma_path *w = c->way;
	bool changed, lived = w->told_ns && now_ns - w->told_ns >= SETTLED_MS * NS_PER_MS;
	uint64_t have;

	if (!w->out && w->in_from == NEVER) {
		rdma_give_up(ls, c, why, now_ns);
		return;
	}
	pair_stop(w->pair);
	link_hear_verbs(ls);
	if (c->phase != UP)
		return;
	ASSERT(c->way == w); /* no card changes it any more */
	rdma_pause(ls, c, lived, now_ns);
	/* The side that dialled has heard the other one's position in answer to its own. */
	changed = rdma_is_changed(w) && (told || c->dialled || pair_taken(w->pair) >= 2);
	have = pair_received(w->pair);
	if (!changed || pair_sent_last(w->pair, &w->kept, &w->kept_from) < 0 ||
	    send(c->fd, &have, POSITION, MSG_NOSIGNAL | MSG_DONTWAIT) != POSITION) {
		end(ls, c, now_ns, "RDMA: %s", why);
		return;
	}
	c->sent += POSITION;
	rdma_close_pair(ls, w);
	rdma_tell(ls, c, false, why);
}

/* The other side has said what it has: all from there on goes by TCP. */
static void go_on_by_tcp(struct links *ls, struct connection *c, uint64_t from, uint64_t now_ns)
{
	struct rdma_path *w = c->way;
	struct stream_buffer rest = { 0 };
	bool good = from >= w->kept_from && from <= w->kept_from + w->kept.len;

	c->received += POSITION;
	if (!good) {
		end(ls, c, now_ns, "RDMA failed, and more was lost than can be sent again");
		return;
	}
	good = stream_append(&rest, w->kept.bytes + (from - w->kept_from), w->kept_from + w->kept.len - from) &&
	       (!c->in_flight.len || stream_append(&rest, c->in_flight.bytes + w->flown, c->in_flight.len - w->flown)) &&
	       (!c->queued.len || stream_append(&rest, c->queued.bytes, c->queued.len));
	stream_release(&c->in_flight);
	stream_release(&c->queued);
	c->queued = rest;
	link_verbs_end(ls, c);
	if (!good)
		end(ls, c, now_ns, "out of memory");
	else
		link_push(ls, c);
}

/* Bytes by TCP behind the last that were announced. Answers how many of them were part of the word. */
static size_t hear_word(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct rdma_path *w = c->way;
	size_t n = MIN(len, POSITION - w->word_len);
	uint64_t from;

	memcpy(w->word + w->word_len, bytes, n);
	w->word_len += n;
	if (w->word_len < POSITION)
		return n;
	memcpy(&from, w->word, POSITION);
	if (w->pair)
		rdma_fall_back(ls, c, true, "the other side has returned to TCP", now_ns);
	if (c->phase == UP && c->way)
		go_on_by_tcp(ls, c, from, now_ns);
	return n;
}

static void hear_early(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct stream_buffer early = c->way->early;

	c->way->early = (struct stream_buffer){ 0 };
	if (early.len)
		link_arrived(ls, c, early.bytes, early.len, now_ns);
	stream_release(&early);
}

void link_received(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	while (len && c->phase != FREE && c->phase != BROKEN) {
		size_t n = len;

		if (c->way && c->way->in_from == NEVER)
			link_hear_verbs(ls); /* where TCP ends was said by RDMA, and before this */
		if (c->phase == FREE)
			return;
		if (c->way && c->way->in_from == c->received) {
			n = hear_word(ls, c, bytes, len, now_ns);
		} else {
			if (c->way)
				n = MIN(n, c->way->in_from - c->received);
			c->received += n;
			link_arrived(ls, c, bytes, n, now_ns);
			if (c->way && c->way->in_from == c->received)
				hear_early(ls, c, now_ns);
		}
		bytes += n;
		len -= n;
	}
}
