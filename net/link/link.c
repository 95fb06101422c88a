/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link: links over TCP. One connection for each peer, dialled by one side:
 *
 *     dialling side:   FREE -> DIALLING -> GREETING -> UP -> (BROKEN) -> FREE, and again after a pause
 *     accepting side:  FREE -> GREETING (a stranger)   -> UP -> (BROKEN) -> FREE
 *
 * The dialler says hello first. The other side reads it, answers with its own and is up; a hello that it
 * refuses it answers with one to nobody (`to` 0), so that both logs can say what does not fit. Nothing
 * else is sent before both hellos were read, but when the settings differ that both must agree on: then each side
 * tells its own (EXPLAINING), the one that refuses first, and the connection ends; or, if hosts may differ in them, both say
 * hello once more.
 *
 * Both sides may dial at once (link_dial.h). Then the connection of the side that dials counts, unless it does not get through. The
 * dialling side alone decides that, so both keep the same one.
 *
 * Invariants: a peer's `connection` is its only one, DIALLING or later; a connection in state FREE has no
 * descriptor and no memory; `flying` belongs to the loop from loop_send() to SENT and is not touched;
 * the handler is called when the state is already what the event says.
 */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <unistd.h>

#include "net/link/internal.h"

#define SILENCE_MS 3000 /* sent bytes without acknowledgement, or no life sign at all: the peer is gone */

/* ---- small things ---- */

static struct connection *find_up(const struct links *ls, uint16_t host)
{
	struct peer *p = find_peer(ls, host);

	return p && p->connection && p->connection->phase == UP ? p->connection : NULL;
}

/* Frames leave at once, and a host that vanished without a word is noticed. Without these a link only works worse. */
static void tune(int fd)
{
	static const struct {
		int level, name, value;
	} options[] = {
		{ IPPROTO_TCP, TCP_NODELAY, 1 },
		{ IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MS },
		{ SOL_SOCKET, SO_KEEPALIVE, 1 },
		{ IPPROTO_TCP, TCP_KEEPIDLE, 2 },
		{ IPPROTO_TCP, TCP_KEEPINTVL, 1 },
	};

	for (size_t i = 0; i < ARRAY_LEN(options); i++)
		(void)setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(options[i].value));
}

/* ---- the life of a connection ---- */

struct connection *link_begin(struct links *ls, int fd, enum phase phase, uint64_t now_ns)
{
	struct connection *c = TAILQ_FIRST(&ls->free);

	if (c) {
		TAILQ_REMOVE(&ls->free, c, among);
	} else {
		ASSERT(ls->n_connections < CONNECTIONS_MAX); /* one for each peer and each stranger */
		c = &ls->connections[ls->n_connections++];
	}
	*c = (struct connection){
		.fd = fd,
		.phase = phase,
		.dirty = c->dirty,
		.dialled = phase == DIALLING,
		.begun_ns = now_ns,
		.begun_tick = ls->ticks,
		.deadline_ns = now_ns + LINK_HELLO_MS * NS_PER_MS,
	};
	ls->next_ns = MIN(ls->next_ns, c->deadline_ns);
	tune(fd);
	return c;
}

static void free_connection(struct links *ls, struct connection *c)
{
	if (is_pending(c))
		link_remove_pending(ls, c);
	link_verbs_end(ls, c);
	loop_forget(ls->loop, c->fd);
	if (c->phase == UP)
		(void)shutdown(c->fd, SHUT_RDWR); /* a forked child may have a copy */
	close(c->fd);
	tls_free(c->tls);
	stream_release(&c->in.part);
	stream_release(&c->frames);
	stream_release(&c->queued);
	stream_release(&c->in_flight);
	c->phase = FREE;
	c->fd = -1;
	TAILQ_INSERT_HEAD(&ls->free, c, among);
}

static void plan_dial(struct links *ls, struct peer *p, enum dial_end how, uint64_t up_ns, uint64_t now_ns)
{
	p->connection = NULL;
	dial_again(&p->dial, &p->is, how, up_ns, now_ns);
	ls->next_ns = MIN(ls->next_ns, p->dial.at_ns);
}

void link_tell_refused(struct links *ls, uint16_t host, const char *reason)
{
	struct link_event event = { .kind = LINK_REFUSED, .host = host, .reason = reason };

	ls->handler(ls->context, &event);
}

/* Nobody may be there when we only knock, and of two connections that cross one is given up. */
static bool is_usual(const struct connection *c, const struct peer *p)
{
	return c->end == DIAL_DECLINED || c->end == DIAL_CROSSED || (c->dialled && p && !p->is.dial && c->end == DIAL_FAILED);
}

void link_end(struct links *ls, struct connection *c, const struct cluster_settings *settings, uint64_t now_ns, const char *format, ...)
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

	free_connection(ls, c);
	if (p && p->connection == c) {
		p->attempt = c->next_attempt;
		plan_dial(ls, p, was_up ? DIAL_LOST : c->end, was_up ? now_ns - c->up_ns : 0, now_ns);
	}
	if (c->end != DIAL_AGAIN) /* no refusal: the host must not count as unreachable */
		ls->handler(ls->context, &event);
}

/* The end of the stream comes back through the loop. */
void link_break(struct connection *c, const char *reason)
{
	ASSERT(c->phase == UP);
	c->phase = BROKEN;
	snprintf(c->broken, sizeof(c->broken), "%s", reason);
	(void)shutdown(c->fd, SHUT_RDWR);
}

/* ---- out ---- */

int links_send(struct links *ls, uint16_t host, const void *frame, size_t len)
{
	struct connection *c = find_up(ls, host);

	ASSERT(len >= WIRE_HEADER && len <= WIRE_FRAME_MAX);
	if (!c)
		return -ENOTCONN;
	if (c->frames.len + c->queued.len + c->in_flight.len + len <= LINK_BACKLOG && link_enqueue(ls, c, frame, len))
		return 0;
	link_break(c, "it takes what we send too slowly or not at all: the backlog is full");
	return -ENOBUFS;
}

void links_flush(struct links *ls)
{
	for (uint32_t i = 0; i < ls->n_dirty; i++) {
		struct connection *c = &ls->connections[ls->dirty[i]];

		c->dirty = false;
		link_push(ls, c);
	}
	ls->n_dirty = 0;
	link_verbs_flushed(ls);
}

/* ---- in ---- */

static void on_received(struct links *ls, struct connection *c, const struct loop_event *event, uint64_t now_ns)
{
	const char *why;

	if (event->result > 0) {
		link_received(ls, c, event->bytes, (size_t)event->result, now_ns);
		return;
	}
	link_hear_verbs(ls); /* what it sent before it ended */
	if (c->phase == FREE)
		return;
	if (c->phase == UP || c->phase == BROKEN)
		end(ls, c, now_ns, "%s", event->result ? strerror(-event->result) : "the other side closed the connection");
	else if (c->phase == EXPLAINING) /* an agent that cannot say what it has, or refuses it */
		link_unexplained(ls, c, now_ns);
	else if ((why = link_tls_unanswered(ls, c)))
		end(ls, c, now_ns, "%s: %s", c->address, why);
	else if (event->result)
		end(ls, c, now_ns, "%s: %s before hello", c->address, strerror(-event->result));
	else
		end(ls, c, now_ns, "%s closed the connection before it said hello%s", c->address,
		    c->dialled && ls->config.hello.level ? ": if its paxshmd is older than this one, install this version there" : "");
}

/* ---- connecting and being connected to ---- */

static void on_connected(struct links *ls, struct connection *c, int result, uint64_t now_ns)
{
	if (result == -ECONNREFUSED) {
		end(ls, c, now_ns, "nobody listens at %s: is paxshmd running there?", c->address);
		return;
	}
	if (result < 0) {
		end(ls, c, now_ns, "cannot connect to %s: %s", c->address, strerror(-result));
		return;
	}
	c->phase = GREETING;
	if (loop_receive(ls->loop, c->fd, link_tag(ls, c)) < 0 || !link_begin_dialled(ls, c))
		end(ls, c, now_ns, "%s: out of memory", c->address);
}

static void dial(struct links *ls, struct peer *p, uint64_t now_ns)
{
	const union address *address = &p->is.addresses[p->dial.address];
	int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), rc;
	char reason[REASON_MAX];
	struct connection *c;

	if (fd < 0) {
		snprintf(reason, sizeof(reason), "cannot connect: %s", strerror(errno));
		p->attempt = ATTEMPT_TLS;
		plan_dial(ls, p, DIAL_FAILED, 0, now_ns);
		link_tell_refused(ls, p->is.host, reason);
		return;
	}
	c = p->connection = link_begin(ls, fd, DIALLING, now_ns);
	c->host = p->is.host;
	c->attempt = p->attempt;
	address_text(address, c->address);
	rc = loop_connect(ls->loop, fd, &address->any, address_size(address), link_tag(ls, c));
	if (rc < 0)
		end(ls, c, now_ns, "cannot connect to %s: %s", c->address, strerror(-rc));
}

/* ---- time ---- */

static void end_silent(struct links *ls, struct connection *c, uint64_t now_ns)
{
	if (c->phase == DIALLING)
		end(ls, c, now_ns, "%s does not answer", c->address);
	else if (c->phase == EXPLAINING)
		link_unexplained(ls, c, now_ns);
	else
		end(ls, c, now_ns, "%s said no hello within %u ms", c->address, LINK_HELLO_MS);
}

static uint64_t tick(struct links *ls, uint64_t now_ns)
{
	ls->ticks++;
	if (now_ns < ls->next_ns)
		return ls->next_ns;
	for (unsigned i = 0; i < ls->n_peers && !ls->begun; i++)
		dial_begin(&ls->peers[i].dial, &ls->peers[i].is, ls->config.first_reverse_ms * NS_PER_MS, now_ns);
	ls->begun = true;
	ls->next_ns = NEVER;
	for (uint32_t i = 0; i < ls->n_connections; i++) {
		struct connection *c = &ls->connections[i];

		if (c->phase != DIALLING && c->phase != GREETING && c->phase != EXPLAINING)
			continue;
		if (c->deadline_ns <= now_ns)
			end_silent(ls, c, now_ns);
		else
			ls->next_ns = MIN(ls->next_ns, c->deadline_ns);
	}
	for (unsigned i = 0; i < ls->n_peers; i++) {
		struct peer *p = &ls->peers[i];

		if (p->connection)
			continue;
		if (p->dial.at_ns > now_ns)
			ls->next_ns = MIN(ls->next_ns, p->dial.at_ns);
		else if (link_is_welcome(ls, p))
			dial(ls, p, now_ns);
		else
			p->dial.at_ns = NEVER;
	}
	ls->next_ns = MIN(ls->next_ns, link_make_room(ls, now_ns));
	return ls->next_ns;
}

uint64_t links_tick(struct links *ls, uint64_t now_ns)
{
	uint64_t messages = ls->verbs.messages, verbs_ns = link_verbs_tick(ls, now_ns);
	uint64_t contest_ns = link_contest_tick(ls, now_ns), next_ns = tick(ls, now_ns);

	return ls->verbs.messages != messages ? now_ns : MIN(MIN(verbs_ns, contest_ns), next_ns);
}

void links_event(struct links *ls, const struct loop_event *event, uint64_t now_ns)
{
	uint32_t slot = (uint32_t)event->tag;
	struct connection *c;

	ASSERT(event->tag >> 56 == LINK_TAG);
	if (slot == LINK_LISTENER) {
		link_accepted(ls, event->result, now_ns);
		return;
	}
	if (slot == LINK_BELL || slot == LINK_FAULT) {
		link_verbs_bell(ls, slot);
		return;
	}
	ASSERT(slot < ls->n_connections);
	c = &ls->connections[slot];
	ASSERT(c->phase != FREE); /* the loop keeps quiet about what was forgotten */
	switch (event->kind) {
	case LOOP_CONNECTED:
		on_connected(ls, c, event->result, now_ns);
		break;
	case LOOP_RECEIVED:
		on_received(ls, c, event, now_ns);
		break;
	case LOOP_SENT:
		link_carried(ls, c, event->result, now_ns);
		break;
	default:
		ASSERT(event->kind == LOOP_SENT);
	}
}

/* ---- all of them ---- */

bool links_is_up(const struct links *ls, uint16_t host)
{
	return find_up(ls, host) != NULL;
}

void links_drop(struct links *ls, uint16_t host, const char *reason)
{
	struct connection *c = find_up(ls, host);

	if (c)
		link_break(c, reason);
}

void links_set_hello(struct links *ls, const struct wire_hello *hello)
{
	ls->config.hello = *hello;
}

void links_set_settings(struct links *ls, const struct cluster_settings *settings)
{
	ls->config.settings = *settings;
}

int links_open(struct links **ret, struct loop *loop, const struct link_config *config, link_handler *handler, void *context)
{
	struct links *ls = calloc(1, sizeof(*ls));
	char why[TLS_REASON_MAX];
	int rc = -ENOMEM;

	if (!ls)
		return -ENOMEM;
	*ls = (struct links){ .loop = loop, .config = *config, .handler = handler, .context = context };
	TAILQ_INIT(&ls->free);
	TAILQ_INIT(&ls->pending);
	/* What is never used takes no memory. */
	ls->peers = calloc(LINK_HOSTS_MAX, sizeof(*ls->peers));
	ls->dirty = calloc(CONNECTIONS_MAX, sizeof(*ls->dirty));
	ls->connections = calloc(CONNECTIONS_MAX, sizeof(*ls->connections));
	if (ls->peers && ls->dirty && ls->connections)
		rc = link_add_peers(ls, config->peers, config->n_peers);
	if (rc == 0 && config->keys.n) {
		rc = tls_context_open(&ls->tls_context, &config->keys, config->hello.cluster_id, config->hello.from, why);
		if (rc)
			link_tell_refused(ls, 0, why);
	}
	if (rc == 0 && config->listen_fd >= 0)
		rc = links_listen(ls, config->listen_fd);
	if (rc < 0) {
		links_close(ls);
		return rc;
	}
	*ret = ls;
	return 0;
}

void links_close(struct links *ls)
{
	if (!ls)
		return;
	for (uint32_t i = 0; ls->connections && i < ls->n_connections; i++)
		if (ls->connections[i].phase != FREE)
			free_connection(ls, &ls->connections[i]);
	link_verbs_close(ls);
	for (unsigned i = 0; i < ls->n_listening; i++)
		loop_forget(ls->loop, ls->listening[i]);
	tls_context_close(ls->tls_context);
	free(ls->connections);
	free(ls->dirty);
	free(ls->peers);
	free(ls);
}
