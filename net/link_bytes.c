/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_bytes: frames into the bytes of a connection, and back: sealed, or as they are.
 */
#include <errno.h>

#include "../lib/mutant.h"
#include "link_inside.h"

#define FIRST_FRAME_MAX 256 /* a stranger gets no more memory than that */
#define MISUNDERSTOOD_MAX 2 /* an agent that just ended does not answer either: it is asked once more */

/* ---- out ---- */

static void make_dirty(struct links *ls, struct connection *c)
{
	if (!c->dirty)
		ls->dirty[ls->n_dirty++] = (uint32_t)(c - ls->connections);
	c->dirty = true;
}

bool link_enqueue(struct links *ls, struct connection *c, const void *frame, size_t len)
{
	if (!stream_append(c->seal ? &c->frames : &c->filling, frame, len))
		return false;
	make_dirty(ls, c);
	return true;
}

static bool is_open(const struct connection *c)
{
	return c->phase == GREETING || c->phase == EXPLAINING || c->phase == UP;
}

static void seal_frames(struct connection *c)
{
	int rc = seal_write(c->seal, c->frames.bytes, c->frames.len, &c->filling);

	stream_empty(&c->frames);
	if (rc < 0 && c->phase == UP)
		link_break(c, "out of memory");
	else if (rc < 0)
		(void)shutdown(c->fd, SHUT_RDWR);
}

void link_push(struct links *ls, struct connection *c)
{
	/* What is queued while a send is under way leaves together behind it. */
	if (c->flying.len || !is_open(c))
		return;
	if (c->frames.len && seal_is_up(c->seal))
		seal_frames(c);
	link_carry(ls, c);
}

void link_prepare(struct connection *c)
{
	if (is_open(c) && c->seal)
		seal_prepare(c->seal);
}

/* ---- in ---- */

/* Where the lists of voters differ, a host says its second hello before it has read ours, and may refuse us behind it. */
static bool is_refusal(const unsigned char *frame, size_t len)
{
	struct wire_hello hello;

	return wire_get_hello(frame, len, &hello) == 0 && hello.to == 0;
}

static void take_frame(struct links *ls, struct connection *c, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct link_event event = { .kind = LINK_FRAME, .host = c->host, .now_ns = now_ns, .frame = frame, .len = len };

	if (c->phase == GREETING || c->phase == EXPLAINING)
		link_greeted(ls, c, frame, len, now_ns);
	else if (wire_type_of(frame) == WIRE_HELLO)
		end(ls, c, now_ns, "%s", is_refusal(frame, len) ? "it refused us: its log says why" : "it said hello twice");
	else if (wire_type_of(frame) == WIRE_CARD && has_cards(ls, c))
		link_card(ls, c, frame, len, now_ns);
	else
		ls->handler(ls->context, &event);
}

/* What came is no frame: says why, and closes. */
static void no_frame(struct links *ls, struct connection *c, int error, const unsigned char *header, uint64_t now_ns)
{
	if (error == -ENOMEM)
		end(ls, c, now_ns, "%s: out of memory", c->address);
	else if (c->dialled && c->phase == GREETING && header[0] == seal_wanted[0])
		end(ls, c, now_ns, "%s: its links are sealed, and this host has no key: copy the key file of that host here", c->address);
	else if (error == -EPROTO)
		end(ls, c, now_ns, "%s speaks version %u of the protocol, we speak %u to %u: upgrade the older agent",
		    c->address, header[WIRE_HEADER - 2], WIRE_VERSION_OLDEST, WIRE_VERSION);
	else if (c->phase == GREETING)
		end(ls, c, now_ns, "%s: no hello of a paxshm agent", c->address);
	else if (c->phase == EXPLAINING)
		end(ls, c, now_ns, "%s: %s", c->address, LINK_TERMS_DIFFER);
	else
		end(ls, c, now_ns, "it sent a frame of a length that is not possible");
}

static void take_bytes(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	const unsigned char *frame = NULL;

	/* A handler may drop the link, and what follows then counts no more. */
	while (is_open(c)) {
		size_t max = c->phase == UP ? WIRE_FRAME_MAX : FIRST_FRAME_MAX;
		int whole = stream_next(&c->in, &bytes, &len, max, &frame);

		if (whole == 0)
			return;
		if (whole < 0)
			no_frame(ls, c, whole, frame, now_ns);
		else
			take_frame(ls, c, frame, (size_t)whole, now_ns);
	}
}

/* ---- the seal ---- */

static void end_seal(struct links *ls, struct connection *c, int error, uint64_t now_ns)
{
	link_carry_last(c);
	if (c->phase == UP) {
		end(ls, c, now_ns, "%s", error == -ENOMEM ? "out of memory" : seal_reason(c->seal));
		return;
	}
	if (!link_misunderstood(ls, c))
		c->end = DIAL_REFUSED;
	end(ls, c, now_ns, "%s: %s", c->address, error == -ENOMEM ? "out of memory" : seal_reason(c->seal));
}

static void unseal(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	int n;

	seal_take(c->seal, bytes, len);
	while ((n = seal_read(c->seal, ls->unsealed, sizeof(ls->unsealed), &c->filling)) > 0) {
		take_bytes(ls, c, ls->unsealed, (size_t)n, now_ns);
		if (!is_open(c))
			return;
	}
	if (n < 0)
		end_seal(ls, c, n, now_ns);
	else if (c->filling.len || c->frames.len)
		make_dirty(ls, c);
}

bool link_begin_dialled(struct links *ls, struct connection *c)
{
	const struct peer *p = find_peer(ls, c->host);

	c->plain = !ls->sealer || p->misunderstood >= MISUNDERSTOOD_MAX;
	if (c->plain)
		return true;
	c->seal = seal_dial(ls->sealer, c->host);
	return c->seal && seal_read(c->seal, ls->unsealed, sizeof(ls->unsealed), &c->filling) == 0;
}

const char *link_misunderstood(const struct links *ls, struct connection *c)
{
	if (!c->dialled || !c->seal || seal_was_answered(c->seal))
		return NULL;
	c->misunderstood = true;
	if (ls->config.insecure)
		c->end = DIAL_UNSEALED;
	if (find_peer(ls, c->host)->misunderstood + 1 < MISUNDERSTOOD_MAX)
		return "it closed the connection before it said hello";
	return "it does not know sealed links: give that host the key file of this one, and this version of paxshm";
}

/* Who is not sealed is told apart by the first byte. */
static void begin_plain(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (!ls->sealer || ls->config.insecure || MUTANT(444)) {
		c->plain = true;
		take_bytes(ls, c, bytes, len, now_ns);
		return;
	}
	(void)stream_append(&c->filling, seal_wanted, sizeof(seal_wanted));
	link_carry_last(c);
	end(ls, c, now_ns, "%s: %s", c->address,
	    bytes[0] == WIRE_HELLO_SIZE - 4 ? "its links are not sealed, ours are: give that host the key file of this one" : "no hello of a paxshm agent");
}

/* Who waited too long has gone by now, and would cost a handshake. */
static bool has_gone(const struct connection *c)
{
	char byte;

	return recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

/* There is no seal before its first record is whole: a stranger who sends less costs no more than that. */
static void begin_sealed(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct stream_buffer first = c->in.part;
	int whole;

	c->in.part = (struct stream_buffer){ 0 };
	if (!stream_append(&first, bytes, len)) {
		end(ls, c, now_ns, "%s: out of memory", c->address);
	} else if (!ls->sealer) {
		end(ls, c, now_ns, "%s: its links are sealed, and this host has no key: copy the key file of that host here", c->address);
	} else if ((whole = seal_hello_length(first.bytes, first.len)) < 0) {
		end(ls, c, now_ns, "%s: no hello of a paxshm agent", c->address);
	} else if (!whole || first.len < (size_t)whole) {
		c->in.part = first;
		return;
	} else if (has_gone(c)) {
		end(ls, c, now_ns, "%s closed the connection before it said hello", c->address);
	} else if (!(c->seal = seal_answer(ls->sealer))) {
		end(ls, c, now_ns, "%s: out of memory", c->address);
	} else {
		unseal(ls, c, first.bytes, first.len, now_ns);
	}
	stream_release(&first);
}

void link_arrived(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (!is_open(c))
		return;
	if (c->seal)
		unseal(ls, c, bytes, len, now_ns);
	else if (c->plain)
		take_bytes(ls, c, bytes, len, now_ns);
	else if (c->in.part.len || seal_hello_length(bytes, 1) == 0)
		begin_sealed(ls, c, bytes, len, now_ns);
	else
		begin_plain(ls, c, bytes, len, now_ns);
}
