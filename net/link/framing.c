/* SPDX-License-Identifier: Apache-2.0 */
/*
 * framing: splits the decrypted bytes of a connection into frames, and dispatches each.
 */
#include <errno.h>

#include "net/link/internal.h"

#define FIRST_FRAME_MAX 256 /* a pending connection gets no more memory than that */

/*
 * Returns true for a hello that refuses us. One can arrive on a link that is up: if the lists of voters differ, the
 * peer sends its second hello before it has read ours, and may refuse us afterwards.
 */
static bool is_refusal(const unsigned char *frame, size_t len)
{
	struct wire_hello hello;

	return wire_get_hello(frame, len, &hello) == 0 && hello.to == 0;
}

static void take_greeting(struct links *ls, struct connection *c, const unsigned char *frame, size_t len,
			  uint64_t now_ns)
{
	if (link_receive_greeting(ls, c, frame, len, now_ns) && !link_contest_begin(ls, c, now_ns))
		link_welcome(ls, c, now_ns);
}

static void take_frame(struct links *ls, struct connection *c, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct link_event event = { .kind = LINK_FRAME, .host = c->host, .now_ns = now_ns, .frame = frame, .len = len };

	c->frames_in++;
	if (c->phase == GREETING || c->phase == EXPLAINING)
		take_greeting(ls, c, frame, len, now_ns);
	else if (wire_type_of(frame) == WIRE_HELLO)
		end(ls, c, now_ns, "%s",
		    is_refusal(frame, len) ? "the peer refused this host: see the peer's log"
					   : "the peer sent a second hello");
	else if (wire_type_of(frame) == WIRE_ENDPOINT && may_use_rdma(ls, c))
		rdma_receive_endpoint(ls->rdma, c->host, frame, len, now_ns);
	else
		ls->handler(ls->context, &event);
}

/* Closes a connection whose bytes are no valid frame, and reports the likely cause. */
static void no_frame(struct links *ls, struct connection *c, int error, const unsigned char *header, uint64_t now_ns)
{
	if (error == -EPROTO && c->phase == GREETING && !c->dialled) /* so that the peer can name the cause, too */
		link_send_refusal(ls, c, false);
	if (error == -ENOMEM)
		end(ls, c, now_ns, "%s: out of memory", c->address);
	else if (c->dialled && c->phase == GREETING && header[0] == tls_required_alert[0])
		end(ls, c, now_ns,
		    "%s: the peer uses TLS, and this host has no key: copy the peer's key file to this host",
		    c->address);
	else if (error == -EPROTO)
		end(ls, c, now_ns, "%s runs a release with another protocol: install the same release on all hosts",
		    c->address);
	else if (c->phase == GREETING)
		end(ls, c, now_ns, "%s: the peer sent no valid paxshm hello", c->address);
	else if (c->phase == EXPLAINING)
		end(ls, c, now_ns, "%s: %s", c->address, LINK_SETTINGS_DIFFER);
	else
		end(ls, c, now_ns, "the peer sent a frame with an invalid length");
}

void link_receive_frames(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len,
			 uint64_t now_ns)
{
	const unsigned char *frame = NULL;

	/* A handler may drop the link. The remaining bytes are then ignored. */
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
