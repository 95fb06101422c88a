/* SPDX-License-Identifier: Apache-2.0 */
/*
 * connection: the life of one connection, and the frames that it sends.
 *
 * Invariants: a peer has at most one `connection`, in phase DIALLING or later; a connection in phase FREE has no
 * descriptor and no memory; the handler is called only after the change that it reports has taken effect.
 */
#include <netinet/tcp.h>
#include <stdarg.h>
#include <unistd.h>

#include "net/link/internal.h"

#define SILENCE_MS 3000 /* TCP gives up when data or keepalives stay unacknowledged for this long. */

/*
 * Sets socket options so that frames leave at once and a vanished host is noticed. A link also works without them, so
 * errors are ignored.
 */
static void tune(int fd)
{
	static const struct {
		int level, name, value;
	} options[] = {
		{ IPPROTO_TCP, TCP_NODELAY, 1 },   { IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MS },
		{ SOL_SOCKET, SO_KEEPALIVE, 1 },   { IPPROTO_TCP, TCP_KEEPIDLE, 2 },
		{ IPPROTO_TCP, TCP_KEEPINTVL, 1 },
	};

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		(void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(options[i].value));
}

/* ---- the life of a connection ---- */

void link_remove_pending(struct links *ls, struct connection *c)
{
	TAILQ_REMOVE(&ls->pending, c, among);
	ls->n_pending--;
	if (ls->full)
		ls->next_ns = 0;
}

struct connection *link_begin(struct links *ls, int fd, enum phase phase, uint64_t now_ns)
{
	struct connection *c = TAILQ_FIRST(&ls->free);

	if (c) {
		TAILQ_REMOVE(&ls->free, c, among);
	} else {
		/* There is room for each peer and each pending connection. */
		ASSERT(ls->n_connections < CONNECTIONS_MAX);
		c = &ls->connections[ls->n_connections++];
	}
	*c = (struct connection){
		.phase = phase,
		.dirty = c->dirty,
		.dialled = phase == DIALLING,
		.begun_ns = now_ns,
		.begun_tick = ls->ticks,
		.deadline_ns = now_ns + LINK_HELLO_MS * NS_PER_MS,
	};
	c->transport = (struct transport){
		.ops = &transport_tcp,
		.handler = ls->transport_handler,
		.context = ls,
		.loop = ls->loop,
		.fd = fd,
		.tag = LINK_TAG << 56 | (uint64_t)(c - ls->connections),
	};
	ls->next_ns = MIN(ls->next_ns, c->deadline_ns);
	tune(fd);
	return c;
}

void link_free_connection(struct links *ls, struct connection *c)
{
	if (is_pending(c))
		link_remove_pending(ls, c);
	rdma_link_down(ls->rdma, c->host, &c->transport);
	loop_forget(ls->loop, c->transport.fd);
	if (c->phase == UP)
		(void)shutdown(c->transport.fd, SHUT_RDWR); /* close() is not enough if a forked child has a copy. */
	close(c->transport.fd);
	tls_destroy(c->tls);
	stream_release(&c->in.part);
	stream_release(&c->frames);
	stream_release(&c->transport.queued);
	stream_release(&c->transport.in_flight);
	c->phase = FREE;
	c->transport.fd = -1;
	c->transport.stopped = true;
	TAILQ_INSERT_HEAD(&ls->free, c, among);
}

void link_plan_dial(struct links *ls, struct peer *p, enum dial_end how, uint64_t up_ns, uint64_t now_ns)
{
	p->connection = NULL;
	dial_again(&p->dial, &p->is, how, up_ns, now_ns);
	p->is.once &= p->dial.at_ns != NEVER;
	ls->next_ns = MIN(ls->next_ns, p->dial.at_ns);
}

void link_tell_refused(struct links *ls, uint16_t host, const char *reason)
{
	struct link_event event = { .kind = LINK_REFUSED, .host = host, .reason = reason };

	ls->handler(ls->context, &event);
}

/*
 * Returns true if this end of a connection is normal and needs no log line: a reverse connect found no listener, or
 * both hosts dialled and one connection was dropped.
 */
static bool is_usual(const struct connection *c, const struct peer *p)
{
	return c->end == DIAL_DECLINED || c->end == DIAL_CROSSED ||
	       (c->dialled && p && !p->is.dial && c->end == DIAL_FAILED);
}

void link_end(struct links *ls, struct connection *c, const struct cluster_settings *settings, uint64_t now_ns,
	      const char *format, ...)
{
	bool was_up = c->phase == UP || c->phase == BROKEN, explained = c->phase == EXPLAINING;
	struct peer *p = find_peer(ls, c->host);
	struct wire_hello hello = c->hello;
	struct link_event event = { .kind = was_up ? LINK_DOWN : LINK_REFUSED, .host = c->host, .settings = settings };
	char reason[REASON_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(reason, sizeof(reason), format, args);
	va_end(args);
	if (c->phase == BROKEN)
		memcpy(reason, c->broken, sizeof(reason));
	event.reason = reason;
	event.hello = explained ? &hello : NULL;
	event.id_in_use = c->id_in_use;
	event.usual = !was_up && is_usual(c, p);

	link_free_connection(ls, c);
	if (p && p->connection == c) {
		p->attempt = c->next_attempt;
		link_plan_dial(ls, p, was_up ? DIAL_LOST : c->end, was_up ? now_ns - c->up_ns : 0, now_ns);
	}
	if (c->end != DIAL_AGAIN) /* An immediate retry is not reported, because the host would count as unreachable. */
		ls->handler(ls->context, &event);
}

/* Shuts the socket down. The loop then reports the end of the stream, and only then is the handler called. */
void link_break(struct connection *c, const char *reason)
{
	ASSERT(c->phase == UP);
	c->phase = BROKEN;
	c->transport.stopped = true;
	snprintf(c->broken, sizeof(c->broken), "%s", reason);
	(void)shutdown(c->transport.fd, SHUT_RDWR);
}

/* ---- sending ---- */

void link_make_dirty(struct links *ls, struct connection *c)
{
	if (!c->dirty)
		ls->dirty[ls->n_dirty++] = (uint32_t)(c - ls->connections);
	c->dirty = true;
	c->holds = false;
}

bool link_enqueue(struct links *ls, struct connection *c, const void *frame, size_t len)
{
	if (!stream_append(link_queue(c), frame, len))
		return false;
	link_make_dirty(ls, c);
	return true;
}

static void encrypt_frames(struct connection *c)
{
	int rc = tls_write(c->tls, c->frames.bytes, c->frames.len, &c->transport.queued);

	stream_empty(&c->frames);
	if (rc < 0 && c->phase == UP)
		link_break(c, "out of memory");
	else if (rc < 0)
		(void)shutdown(c->transport.fd, SHUT_RDWR);
}

void link_push(struct connection *c)
{
	/* While a send is under way, new frames accumulate and leave together after it. */
	if (c->transport.in_flight.len || !is_open(c))
		return;
	if (c->frames.len && tls_is_up(c->tls))
		encrypt_frames(c);
	c->transport.ops->send(&c->transport);
}

void link_demand_tls(struct connection *c)
{
	(void)stream_append(&c->transport.queued, tls_required_alert, sizeof(tls_required_alert));
	transport_send_last(&c->transport);
}
