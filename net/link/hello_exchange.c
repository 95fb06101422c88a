/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hello_exchange: the first frames of a connection, which identify the peer and show whether it is compatible. link.c
 * describes their order.
 */
#include "net/link/internal.h"
#include "net/site_advice.h"

#define EXPLAIN_MS 500    /* time to wait for the peer's settings, which it sends at once or never */
#define DIAL_TAKES_MS 100 /* A connect to a reachable host normally takes less than this. */

/* ---- sending ---- */

bool link_send_hello(struct links *ls, struct connection *c, uint16_t to)
{
	unsigned char frame[WIRE_HELLO_SIZE];
	struct wire_hello hello = ls->config.hello;
	int len;

	hello.to = to;
	c->said_votes = hello.votes;
	len = wire_put_hello(frame, sizeof(frame), &hello);
	ASSERT(len == WIRE_HELLO_SIZE);
	return link_enqueue(ls, c, frame, (size_t)len);
}

/* Sends frames at once, on a connection that may be closed next. A new socket has room for them. */
static void say_now(struct links *ls, struct connection *c, const unsigned char *frames, int len)
{
	ASSERT(len > 0);
	if (link_enqueue(ls, c, frames, (size_t)len))
		link_push(c);
}

void link_send_refusal(struct links *ls, struct connection *c, bool explain)
{
	unsigned char frames[WIRE_HELLO_SIZE + WIRE_SETTINGS_MAX];
	struct wire_hello hello = ls->config.hello;
	int len;

	hello.to = 0;
	len = wire_put_hello(frames, sizeof(frames), &hello);
	if (explain)
		len += wire_put_settings(frames + len, sizeof(frames) - (size_t)len, &ls->config.settings);
	say_now(ls, c, frames, len);
}

static void send_settings(struct links *ls, struct connection *c)
{
	unsigned char frame[WIRE_SETTINGS_MAX];

	say_now(ls, c, frame, wire_put_settings(frame, sizeof(frame), &ls->config.settings));
}

/* ---- receiving ---- */

/* Starts the exchange of settings after their hashes differed, so that both hosts can log which setting differs. */
static void explain(struct links *ls, struct connection *c, uint64_t now_ns)
{
	if (!c->dialled)
		link_send_refusal(ls, c, true);
	c->phase = EXPLAINING;
	c->end = DIAL_REFUSED;
	c->deadline_ns = now_ns + EXPLAIN_MS * NS_PER_MS;
	ls->next_ns = MIN(ls->next_ns, c->deadline_ns);
}

void link_unexplained(struct links *ls, struct connection *c, uint64_t now_ns)
{
	char differs[REASON_MAX / 2];

	link_end(ls, c, c->explained ? &c->settings : NULL, now_ns, "%s: %s", c->address,
		 c->explained ? link_settings_differ(&ls->config.settings, &c->settings, differs, sizeof(differs))
			      : LINK_SETTINGS_DIFFER);
}

/*
 * Handles the peer's settings. If only the lists of voters differ, the hosts may still link, and each sends a second
 * hello.
 */
static void explained(struct links *ls, struct connection *c, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct wire_hello ours = ls->config.hello;

	/* A host that has lost its state has no history (the cluster's random id) in its hello. The check below then
	 * uses the one from its disk, so that the host cannot join a second cluster by mistake. */
	if (!ours.history)
		ours.history = ls->config.remembers;
	c->explained = wire_type_of(frame) == WIRE_SETTINGS && wire_get_settings(frame, len, &c->settings) == 0;
	if (c->explained && c->dialled)
		send_settings(ls, c);
	if (!c->explained || !link_may_differ(&ours, &ls->config.settings, &c->hello, &c->settings) ||
	    !link_send_hello(ls, c, c->hello.from))
		link_unexplained(ls, c, now_ns);
}

/* Returns true if a compatible peer refused our connection only because it dials us itself. */
static bool was_declined(const struct links *ls, const struct connection *c, const struct peer *p)
{
	struct wire_hello as_if = c->hello;

	as_if.to = ls->config.hello.from;
	return c->dialled && c->hello.to == 0 && p && (c->explained || c->crossed || !p->is.dial) &&
	       !link_mismatch(&ls->config.hello, &as_if, &p->is, c->host);
}

/*
 * Returns true if this incoming connection must yield to one that we dialled, on which the peer has got our hello or
 * soon will. Normally the connection of the designated dialler wins. If the lists of voters differ, or after
 * links_connect_once(), both hosts may dial, and the connection from the smaller host id wins.
 */
static bool crosses(const struct links *ls, const struct connection *c, const struct peer *p, uint64_t now_ns)
{
	const struct connection *own = p->connection;
	uint64_t just_now_ns = (LINK_HELLO_MS - DIAL_TAKES_MS) * NS_PER_MS;
	bool counts = c->explained || p->is.once ? ls->config.hello.from < p->is.host : p->is.dial;

	return !c->dialled && counts && own && own->dialled && !own->is_patient &&
	       (own->phase != DIALLING || own->deadline_ns > now_ns + just_now_ns);
}

static void end_misfit(struct links *ls, struct connection *c, const struct peer *p, const char *wrong, uint64_t now_ns)
{
	if (!c->dialled)
		link_send_refusal(ls, c, false);
	c->id_in_use = c->dialled && wrong == LINK_ID_IN_USE;
	if (c->id_in_use)
		c->end = DIAL_REFUSED;
	else if (was_declined(ls, c, p))
		c->end = c->crossed ? DIAL_CROSSED : DIAL_DECLINED;
	end(ls, c, now_ns, "%s: %s", c->address, wrong);
}

static void come_up(struct links *ls, struct connection *c, struct peer *p, uint64_t now_ns)
{
	struct link_event event = {
		.kind = LINK_UP, .host = c->hello.from, .encrypted = c->tls, .address = c->address, .hello = &c->hello
	};
	struct connection *other = p->connection;

	if (other && other != c) {
		if (other->phase != UP && other->phase != BROKEN)
			other->end = DIAL_DECLINED;
		end(ls, other, now_ns, "the peer opened a new connection");
	}
	if (is_pending(c) && c->is_patient)
		ls->admitted_ns = now_ns;
	if (is_pending(c))
		link_remove_pending(ls, c);
	p->connection = c;
	c->host = c->hello.from;
	c->phase = UP;
	c->up_ns = now_ns;
	if (may_use_rdma(ls, c))
		rdma_link_up(ls->rdma, c->host, &c->transport, c->dialled);
	ls->handler(ls->context, &event);
	/*
	 * If `votes` has changed since we sent our hello, we reconnect. Otherwise the peer would rely on the old value
	 * for as long as the link lasts.
	 */
	if (c->phase == UP && c->said_votes != ls->config.hello.votes)
		link_break(c, "this host reconnects to announce its new state");
}

/* If this hello asks whether we have a key (link_encryption.c), answers it and ends the connection. */
static bool receive_probe(struct links *ls, struct connection *c, uint64_t now_ns)
{
	if (c->dialled || c->tls || c->hello.from != PROBE_FROM)
		return false;
	if (ls->tls_context)
		link_demand_tls(c);
	else if (link_send_hello(ls, c, 0))
		transport_send_last(&c->transport);
	c->end = DIAL_AGAIN;
	end(ls, c, now_ns, "%s asked whether this host has a key", c->address);
	return true;
}

/* If this connection brings a query instead of a hello (link_query.h), answers it and ends the connection. */
static bool receive_query(struct links *ls, struct connection *c, const unsigned char *frame, size_t len,
			  uint64_t now_ns)
{
	unsigned char answer[LINK_QUERY_MAX];
	size_t answer_len;

	if (!c->tls || tls_peer(c->tls) != LINK_QUERY_FROM || !ls->config.answer)
		return false;
	answer_len = ls->config.answer(ls->context, frame, len, answer);
	if (answer_len) {
		say_now(ls, c, answer, (int)answer_len);
		c->end = DIAL_AGAIN; /* The handler is not told of a refusal. */
	}
	end(ls, c, now_ns, "%s sent a query that this host does not know", c->address);
	return true;
}

bool link_receive_greeting(struct links *ls, struct connection *c, const unsigned char *frame, size_t len,
			   uint64_t now_ns)
{
	const struct wire_hello *ours = &ls->config.hello;
	const char *wrong;
	struct peer *p;

	if (c->contest.until_ns) {
		end(ls, c, now_ns,
		    "%s: the peer sent a frame before this host's hello, and another machine with the peer's host id "
		    "is linked",
		    c->address);
		return false;
	}
	if (c->phase == EXPLAINING && !c->explained) {
		explained(ls, c, frame, len, now_ns);
		return false;
	}
	if (receive_query(ls, c, frame, len, now_ns))
		return false;
	if (wire_type_of(frame) != WIRE_HELLO || wire_get_hello(frame, len, &c->hello) < 0) {
		end(ls, c, now_ns, "%s: the peer sent no valid paxshm hello", c->address);
		return false;
	}
	if (receive_probe(ls, c, now_ns))
		return false;
	if (c->tls && c->hello.from != tls_peer(c->tls)) {
		end(ls, c, now_ns, "%s: the peer authenticated as host %u, but its hello says host %u", c->address,
		    tls_peer(c->tls), c->hello.from);
		return false;
	}
	if (c->explained)
		c->hello.voters_id = ours->voters_id;
	p = link_admit(ls, &c->hello, c->tls);
	wrong = link_mismatch(ours, &c->hello, p ? &p->is : NULL, c->dialled ? c->host : 0);
	if (wrong && !c->dialled && p && c->hello.cluster_id == ours->cluster_id)
		c->host = c->hello.from;
	if (wrong == LINK_SETTINGS_DIFFER) {
		explain(ls, c, now_ns);
		return false;
	}
	if (wrong) {
		end_misfit(ls, c, p, wrong, now_ns);
		return false;
	}
	ASSERT(p); /* link_mismatch() has rejected unknown hosts. */
	return true;
}

void link_refuse_duplicate(struct links *ls, struct connection *c, const struct connection *link, uint64_t now_ns)
{
	unsigned char frame[WIRE_HELLO_SIZE];
	struct wire_hello hello = ls->config.hello;

	hello.to = 0;
	hello.nonce = WIRE_NONCE_ID_IN_USE;
	say_now(ls, c, frame, wire_put_hello(frame, sizeof(frame), &hello));
	c->host = c->hello.from;
	end(ls, c, now_ns, "%s: two machines have host id %u, and the one at %s keeps its link" SITE_ADVICE_ENTRY,
	    c->address, c->host, link->address);
}

void link_welcome(struct links *ls, struct connection *c, uint64_t now_ns)
{
	struct peer *p = find_peer(ls, c->hello.from);

	if (crosses(ls, c, p, now_ns)) {
		p->connection->crossed = true;
		c->end = DIAL_DECLINED;
		link_send_refusal(ls, c, false);
		end(ls, c, now_ns, "%s: this host opens the connection to that peer itself", c->address);
	} else if (!c->dialled && !c->explained && !link_send_hello(ls, c, c->hello.from)) {
		end(ls, c, now_ns, "%s: out of memory", c->address);
	} else {
		come_up(ls, c, p, now_ns);
	}
}
