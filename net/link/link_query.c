/* SPDX-License-Identifier: Apache-2.0 */
#include "net/link/link_query.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "net/stream.h"

/* A firewall may drop a connection silently, so the next address is tried meanwhile (RFC 8305, 5). */
#define NEXT_ADDRESS_MS 250

enum state { WAITING, CONNECTING, ASKING, OVER };

/* The connection to one address. */
struct attempt {
	enum state state;
	const union address *address;
	int64_t start_ms;
	int fd;
	enum tls_hash hash;
	struct tls_connection *tls;
	bool has_asked;
	struct stream in;
};

struct run {
	struct link_query *query;
	struct tls_context *tls_context;
	struct attempt attempts[ADDRESSES_MAX];
	unsigned n;
	int result;
};

static int64_t now_ms(void)
{
	return (int64_t)(clock_ns(CLOCK_MONOTONIC) / NS_PER_MS);
}

/* ---- the end of an attempt ---- */

static void release(struct attempt *a)
{
	if (a->state == CONNECTING || a->state == ASKING)
		close(a->fd);
	tls_destroy(a->tls);
	stream_release(&a->in.part);
	*a = (struct attempt){ .state = OVER, .address = a->address };
}

/*
 * Ends a failed attempt, and starts the next address at once. The reason of the preferred address replaces any other.
 */
static void fail(struct run *r, struct attempt *a, const char *reason)
{
	char text[ADDRESS_TEXT];

	if (!r->query->reason[0] || a == r->attempts)
		snprintf(r->query->reason, sizeof(r->query->reason), "%s: %s", address_text(a->address, text), reason);
	release(a);
	if (a + 1 < r->attempts + r->n)
		a[1].start_ms = 0;
}

static void take_answer(struct run *r, struct attempt *a, const unsigned char *frame, size_t len)
{
	r->query->reached = *a->address;
	r->result = r->query->handler(r->query->context, frame, len) ? 0 : -EAGAIN;
	for (unsigned i = 0; i < r->n; i++)
		release(&r->attempts[i]);
}

/* ---- its steps ---- */

static void start(struct run *r, struct attempt *a)
{
	a->fd = socket(a->address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (a->fd >= 0)
		a->state = CONNECTING;
	if (a->fd < 0 || (connect(a->fd, &a->address->any, address_size(a->address)) && errno != EINPROGRESS))
		fail(r, a, strerror(errno));
}

/* Continues the handshake, and asks when it is done. Returns as tls_read(), or the error of sending. A new socket has
 * room for all of this. */
static int exchange(const struct link_query *q, struct attempt *a, unsigned char ret[TLS_READ_MAX])
{
	struct stream_buffer out = { 0 };
	int n = tls_read(a->tls, ret, TLS_READ_MAX, &out);

	if (n == 0 && tls_is_up(a->tls) && !a->has_asked) {
		a->has_asked = true;
		n = tls_write(a->tls, q->frame, q->len, &out);
	}
	if (n == 0 && out.len && send(a->fd, out.bytes, out.len, MSG_NOSIGNAL) != (ssize_t)out.len)
		n = -EPIPE;
	stream_release(&out);
	return n;
}

static void advance(struct run *r, struct attempt *a)
{
	unsigned char plain[TLS_READ_MAX];
	int n;

	while ((n = exchange(r->query, a, plain)) > 0) {
		const unsigned char *bytes = plain, *frame;
		size_t len = (size_t)n;

		n = stream_next(&a->in, &bytes, &len, LINK_QUERY_MAX, &frame);
		if (n > 0)
			take_answer(r, a, frame, (size_t)n);
		if (n)
			break;
	}
	if (n == -EAGAIN && a->hash == TLS_SHA256) {
		release(a);
		a->state = WAITING;
		a->hash = TLS_SHA384;
	} else if (n < 0) {
		fail(r, a, tls_reason(a->tls)[0] ? tls_reason(a->tls) : strerror(-n));
	}
}

static void on_connected(struct run *r, struct attempt *a)
{
	int error = 0;
	socklen_t len = sizeof(error);

	if (getsockopt(a->fd, SOL_SOCKET, SO_ERROR, &error, &len))
		error = errno;
	if (!error && !(a->tls = tls_dial(r->tls_context, r->query->host, a->hash)))
		error = ENOMEM;
	if (error) {
		fail(r, a, strerror(error));
		return;
	}
	a->state = ASKING;
	advance(r, a);
}

static void on_readable(struct run *r, struct attempt *a)
{
	unsigned char bytes[4096];
	ssize_t n = recv(a->fd, bytes, sizeof(bytes), 0);

	if (n > 0) {
		tls_take(a->tls, bytes, (size_t)n);
		advance(r, a);
	} else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
		fail(r, a, n ? strerror(errno) : "the connection was closed without an answer");
	}
}

/* ---- all attempts ---- */

/* Returns false when all attempts are over. */
static bool turn(struct run *r, int64_t until_ms)
{
	struct pollfd polled[ARRAY_LEN(r->attempts)];
	int64_t now = now_ms();
	bool goes_on = false;

	for (unsigned i = 0; i < r->n; i++) {
		struct attempt *a = &r->attempts[i];

		if (a->state == WAITING && a->start_ms <= now)
			start(r, a);
		if (a->state == WAITING)
			until_ms = MIN(until_ms, a->start_ms);
		polled[i] = (struct pollfd){ .fd = a->state == CONNECTING || a->state == ASKING ? a->fd : -1,
					     .events = a->state == CONNECTING ? POLLOUT : POLLIN };
		goes_on |= a->state != OVER;
	}
	if (!goes_on)
		return false;
	poll(polled, r->n, (int)MAX(until_ms - now, 0));
	for (unsigned i = 0; i < r->n; i++) {
		if (polled[i].revents && r->attempts[i].state == CONNECTING)
			on_connected(r, &r->attempts[i]);
		else if (polled[i].revents && r->attempts[i].state == ASKING)
			on_readable(r, &r->attempts[i]);
	}
	return true;
}

int link_query_run(struct link_query *q)
{
	struct run r = { .query = q, .n = addresses_count(q->addresses), .result = -EHOSTUNREACH };
	int64_t begin_ms = now_ms(), until_ms = begin_ms + q->wait_ms;
	int rc = tls_context_open(&r.tls_context, q->keys, q->cluster_id, LINK_QUERY_FROM, q->reason);

	if (rc)
		return rc;
	for (unsigned i = 0; i < r.n; i++)
		r.attempts[i] = (struct attempt){ .address = &q->addresses[i],
						  .start_ms = begin_ms + (int64_t)i * NEXT_ADDRESS_MS };
	while (now_ms() < until_ms && turn(&r, until_ms))
		;
	for (struct attempt *a = r.attempts; a < r.attempts + r.n; a++) {
		q->is_silent |= a->state == ASKING;
		if (a->state != OVER)
			fail(&r, a, "no answer");
	}
	tls_context_close(r.tls_context);
	return r.result;
}
