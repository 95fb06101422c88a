/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_encryption: whether a new connection is encrypted, and how. The accepting side sees that in the first byte. A
 * dialling side that has a key may need several connections:
 *
 *     TLS --"use the other hash"--> TLS_SHA384
 *      |
 *      +--no answer--> TLS_AGAIN --no answer--> PROBE --a plain hello--> PLAIN       (the last two only if insecure)
 *
 * An agent without a key closes a TLS connection without an answer, and so does an agent that is being killed. The
 * probe tells them apart: it is a plain hello that every agent refuses, with a plain hello if it has no key, else with
 * a TLS alert. Therefore two hosts that both have a key do not link without it.
 */
#include <errno.h>

#include "net/link/internal.h"

static bool begins_plain_hello(const unsigned char *bytes)
{
	return bytes[0] == WIRE_HELLO_SIZE - 4; /* the low byte of the frame's length */
}

/* ---- the dialling side ---- */

static void dial_again_at_once(struct connection *c, enum attempt attempt)
{
	c->next_attempt = attempt;
	c->end = DIAL_AGAIN;
}

static bool send_probe(struct links *ls, struct connection *c)
{
	unsigned char frame[WIRE_HELLO_SIZE];
	struct wire_hello hello = ls->config.hello;

	hello.from = PROBE_FROM;
	hello.to = 0;
	ASSERT(wire_put_hello(frame, sizeof(frame), &hello) == WIRE_HELLO_SIZE);
	return link_enqueue(ls, c, frame, sizeof(frame));
}

static void receive_probe_answer(struct links *ls, struct connection *c, const unsigned char *bytes, uint64_t now_ns)
{
	if (begins_plain_hello(bytes))
		dial_again_at_once(c, ATTEMPT_PLAIN);
	end(ls, c, now_ns, "%s: %s", c->address,
	    bytes[0] == tls_required_alert[0]
		    ? "the peer has a key, but did not answer the TLS handshake: see the peer's log"
		    : "the peer sent no valid paxshm hello");
}

bool link_begin_dialled(struct links *ls, struct connection *c)
{
	if (c->attempt == ATTEMPT_PROBE)
		return send_probe(ls, c);
	c->plain = !ls->tls_context || c->attempt == ATTEMPT_PLAIN;
	if (c->plain)
		return link_send_hello(ls, c, c->host);
	c->tls = tls_dial(ls->tls_context, c->host, c->attempt == ATTEMPT_TLS_SHA384 ? TLS_SHA384 : TLS_SHA256);
	return c->tls && tls_read(c->tls, ls->decrypted, sizeof(ls->decrypted), &c->transport.queued) == 0 &&
	       link_send_hello(ls, c, c->host);
}

const char *link_tls_unanswered(const struct links *ls, struct connection *c)
{
	bool is_second = c->attempt != ATTEMPT_TLS;

	if (!c->dialled || !c->tls || tls_was_answered(c->tls))
		return NULL;
	c->next_attempt = ATTEMPT_TLS_AGAIN;
	if (ls->config.insecure)
		dial_again_at_once(c, is_second ? ATTEMPT_PROBE : ATTEMPT_TLS_AGAIN);
	if (!is_second)
		return "the peer closed the connection before sending a hello";
	return "the peer does not answer the TLS handshake: see the peer's log; if the peer has no key, copy this "
	       "host's key file there";
}

/* ---- both sides ---- */

static void end_after_tls_error(struct links *ls, struct connection *c, int error, uint64_t now_ns)
{
	transport_send_last(&c->transport);
	if (c->phase == UP) {
		end(ls, c, now_ns, "%s", tls_reason(c->tls));
		return;
	}
	if (error == -EAGAIN)
		dial_again_at_once(c, ATTEMPT_TLS_SHA384);
	else if (!link_tls_unanswered(ls, c))
		c->end = DIAL_REFUSED;
	end(ls, c, now_ns, "%s: %s", c->address, tls_reason(c->tls));
}

static void decrypt(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	int n;

	tls_take(c->tls, bytes, len);
	while ((n = tls_read(c->tls, ls->decrypted, sizeof(ls->decrypted), &c->transport.queued)) > 0) {
		link_receive_frames(ls, c, ls->decrypted, (size_t)n, now_ns);
		if (!is_open(c))
			return;
	}
	if (n < 0) {
		end_after_tls_error(ls, c, n, now_ns);
		return;
	}
	if (deserves_patience(c))
		ls->next_ns = 0;
	if (c->transport.queued.len || (c->frames.len && !c->holds))
		link_make_dirty(ls, c);
}

/* ---- the accepting side ---- */

static void begin_plain(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (!ls->tls_context || ls->config.insecure) {
		c->plain = true;
		link_receive_frames(ls, c, bytes, len, now_ns);
		return;
	}
	link_demand_tls(c);
	end(ls, c, now_ns, "%s: %s", c->address,
	    begins_plain_hello(bytes)
		    ? "the peer does not use TLS, and this host requires it: copy this host's key file there"
		    : "the peer sent no valid paxshm hello");
}

/*
 * Returns true if the peer has closed the connection already, perhaps after waiting too long. That saves a handshake.
 */
static bool has_gone(const struct connection *c)
{
	char byte;

	return recv(c->transport.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

static bool is_diverted(const struct links *ls, const struct connection *c, const struct stream_buffer *first)
{
	uint64_t cluster_id;

	return ls->config.divert && tls_hello_cluster(first->bytes, first->len, &cluster_id) &&
	       cluster_id != ls->config.hello.cluster_id &&
	       ls->config.divert(ls->context, cluster_id, c->transport.fd, first->bytes, first->len);
}

/* OpenSSL gets nothing before the first record is whole: a connection that sends less costs only those bytes. */
static void begin_tls(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	struct stream_buffer first = c->in.part;
	int whole;

	c->in.part = (struct stream_buffer){ 0 };
	if (!stream_append(&first, bytes, len)) {
		end(ls, c, now_ns, "%s: out of memory", c->address);
	} else if (!ls->tls_context) {
		end(ls, c, now_ns,
		    "%s: the peer uses TLS, and this host has no key: copy the peer's key file to this host",
		    c->address);
	} else if ((whole = tls_hello_length(first.bytes, first.len)) < 0) {
		end(ls, c, now_ns, "%s: the peer sent no valid paxshm hello", c->address);
	} else if (!whole || first.len < (size_t)whole) {
		c->in.part = first;
		return;
	} else if (has_gone(c)) {
		end(ls, c, now_ns, "%s closed the connection before sending a hello", c->address);
	} else if (is_diverted(ls, c, &first)) {
		link_free_connection(ls, c);
	} else if (!(c->tls = tls_accept(ls->tls_context))) {
		end(ls, c, now_ns, "%s: out of memory", c->address);
	} else {
		decrypt(ls, c, first.bytes, first.len, now_ns);
	}
	stream_release(&first);
}

static void take_first_bytes(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len,
			     uint64_t now_ns)
{
	if (c->attempt == ATTEMPT_PROBE)
		receive_probe_answer(ls, c, bytes, now_ns);
	else if (c->in.part.len || tls_hello_length(bytes, 1) == 0)
		begin_tls(ls, c, bytes, len, now_ns);
	else
		begin_plain(ls, c, bytes, len, now_ns);
}

void link_arrived(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns)
{
	if (!is_open(c))
		return;
	if (c->tls)
		decrypt(ls, c, bytes, len, now_ns);
	else if (c->plain)
		link_receive_frames(ls, c, bytes, len, now_ns);
	else
		take_first_bytes(ls, c, bytes, len, now_ns);
}
