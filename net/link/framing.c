/* SPDX-License-Identifier: Apache-2.0 */
/*
 * framing: frames into the bytes of a connection, and back: sealed, or as they are.
 */
#include <errno.h>

#include "net/link/internal.h"

#define FIRST_FRAME_MAX 256 /* a stranger gets no more memory than that */

/* ---- out ---- */

static void make_dirty(struct links *ls, struct connection *c)
{
	if (!c->dirty)
		ls->dirty[ls->n_dirty++] = (uint32_t)(c - ls->connections);
	c->dirty = true;
}

bool link_enqueue(struct links *ls, struct connection *c, const void *frame, size_t len)
{
	if (!stream_append(c->tls ? &c->frames : &c->queued, frame, len))
		return false;
	make_dirty(ls, c);
	return true;
}

static bool is_open(const struct connection *c)
{
	return c->phase == GREETING || c->phase == EXPLAINING || c->phase == UP;
}

static void encrypt_frames(struct connection *c)
{
	int rc = tls_write(c->tls, c->frames.bytes, c->frames.len, &c->queued);

	stream_empty(&c->frames);
	if (rc < 0 && c->phase == UP)
		link_break(c, "out of memory");
	else if (rc < 0)
		(void)shutdown(c->fd, SHUT_RDWR);
}

void link_push(struct links *ls, struct connection *c)
{
	/* What is queued while a send is under way leaves together behind it. */
	if (c->in_flight.len || !is_open(c))
		return;
	if (c->frames.len && tls_is_up(c->tls))
		encrypt_frames(c);
	link_carry(ls, c);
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

	c->frames_in++;
	if (c->phase == GREETING || c->phase == EXPLAINING)
		link_receive_greeting(ls, c, frame, len, now_ns);
	else if (wire_type_of(frame) == WIRE_HELLO)
		end(ls, c, now_ns, "%s", is_refusal(frame, len) ? "it refused us: its log says why" : "it said hello twice");
	else if (wire_type_of(frame) == WIRE_ENDPOINT && may_use_rdma(ls, c))
		receive_endpoint(ls, c, frame, len, now_ns);
	else
		ls->handler(ls->context, &event);
}

/* What came is no frame: says why, and closes. */
static void no_frame(struct links *ls, struct connection *c, int error, const unsigned char *header, uint64_t now_ns)
{
	if (error == -ENOMEM)
		end(ls, c, now_ns, "%s: out of memory", c->address);
	else if (c->dialled && c->phase == GREETING && header[0] == tls_required_alert[0])
		end(ls, c, now_ns, "%s: its links are sealed, and this host has no key: copy the key file of that host here", c->address);
	else if (error == -EPROTO)
		end(ls, c, now_ns, "%s speaks version %u of the protocol, we speak %u to %u: upgrade the older agent",
		    c->address, header[WIRE_HEADER - 2], WIRE_VERSION_OLDEST, WIRE_VERSION);
	else if (c->phase == GREETING)
		end(ls, c, now_ns, "%s: no hello of a paxshm agent", c->address);
	else if (c->phase == EXPLAINING)
		end(ls, c, now_ns, "%s: %s", c->address, LINK_SETTINGS_DIFFER);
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

void link_decrypt(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	int n;

	tls_take(c->tls, bytes, len);
	while ((n = tls_read(c->tls, ls->decrypted, sizeof(ls->decrypted), &c->queued)) > 0) {
		take_bytes(ls, c, ls->decrypted, (size_t)n, now_ns);
		if (!is_open(c))
			return;
	}
	if (n < 0)
		link_tls_failed(ls, c, n, now_ns);
	else if (c->queued.len || c->frames.len)
		make_dirty(ls, c);
}

void link_arrived(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (!is_open(c))
		return;
	if (c->tls)
		link_decrypt(ls, c, bytes, len, now_ns);
	else if (c->plain)
		take_bytes(ls, c, bytes, len, now_ns);
	else
		link_first_bytes(ls, c, bytes, len, now_ns);
}
