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

/* The connection to one address of one host. */
struct attempt {
	enum state state;
	struct link_query_host *host;
	const union address *address;
	int64_t start_ms;
	int fd;
	enum tls_hash hash;
	struct tls_connection *tls;
	bool has_asked;
	struct stream in;
};

struct run {
	const struct link_query *query;
	struct tls_context *tls_context;
	struct attempt attempts[LINK_QUERY_HOSTS * ADDRESSES_MAX];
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
	*a = (struct attempt){ .state = OVER, .host = a->host, .address = a->address };
}

/* The reason of the preferred address counts, and the host's next address need not wait any longer. */
static void fail(struct run *r, struct attempt *a, const char *reason)
{
	char text[ADDRESS_TEXT];

	if (!a->host->reason[0] || a->address == a->host->addresses)
		snprintf(a->host->reason, sizeof(a->host->reason), "%s: %s", address_text(a->address, text), reason);
	release(a);
	if (a + 1 < r->attempts + r->n && a[1].host == a->host)
		a[1].start_ms = 0;
}

static void take_answer(struct run *r, struct attempt *a, const unsigned char *frame, size_t len)
{
	const struct link_query *q = r->query;

	a->host->reached = *a->address;
	r->result = q->handler(q->context, frame, len) ? (int)(a->host - q->hosts) : -EAGAIN;
	for (unsigned i = 0; i < r->n; i++)
		if (r->attempts[i].host == a->host)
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
	if (!error && !(a->tls = tls_dial(r->tls_context, a->host->id, a->hash)))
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
	for (unsigned i = 0; i < r->n && r->result < 0; i++) {
		if (polled[i].revents && r->attempts[i].state == CONNECTING)
			on_connected(r, &r->attempts[i]);
		else if (polled[i].revents && r->attempts[i].state == ASKING)
			on_readable(r, &r->attempts[i]);
	}
	return true;
}

static void plan(struct run *r, struct link_query_host *host, int64_t begin_ms)
{
	host->reached = (union address){ 0 };
	host->reason[0] = '\0';
	host->is_silent = false;
	for (unsigned i = 0; i < addresses_count(host->addresses); i++)
		r->attempts[r->n++] = (struct attempt){ .host = host,
							.address = &host->addresses[i],
							.start_ms = begin_ms + (int64_t)i * NEXT_ADDRESS_MS };
}

int link_query_run(const struct link_query *q)
{
	struct run r = { .query = q, .result = -EHOSTUNREACH };
	int64_t begin_ms = now_ms(), until_ms = begin_ms + q->wait_ms;
	int rc;

	ASSERT(q->n_hosts && q->n_hosts <= LINK_QUERY_HOSTS);
	for (unsigned i = 0; i < q->n_hosts; i++)
		plan(&r, &q->hosts[i], begin_ms);
	rc = tls_context_open(&r.tls_context, q->keys, q->cluster_id, LINK_QUERY_FROM, q->hosts[0].reason);
	if (rc)
		return rc;
	while (r.result < 0 && now_ms() < until_ms && turn(&r, until_ms))
		;
	for (struct attempt *a = r.attempts; a < r.attempts + r.n; a++) {
		a->host->is_silent |= a->state == ASKING;
		if (a->state != OVER)
			fail(&r, a, "no answer");
	}
	tls_context_close(r.tls_context);
	return r.result;
}
