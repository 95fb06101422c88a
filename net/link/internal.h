/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files behind link.h share. Each calls only those below it:
 *
 *   link.c             the interface, dialling, timeouts, events of the loop
 *   link_accept.c      accepting connections, and how many may be pending
 *   link_encryption.c  whether a connection is encrypted; decrypting what arrives
 *   framing.c          the frames in those bytes
 *   duplicate_host.c   two connections with one host id
 *   hello_exchange.c   the first frames: which host is it, and does it fit?
 *   connection.c       the life of a connection, and the frames that it sends
 *   link_peers.c       the hosts that may link
 *
 * Below them are the transports (net/transport.h).
 */
#ifndef PAXSHM_NET_LINK_INTERNAL_H
#define PAXSHM_NET_LINK_INTERNAL_H

#include <sys/queue.h>

#include "lib/base/base.h"
#include "net/link/link_dial.h"
#include "net/link/hello_check.h"
#include "net/rdma/rdma.h"
#include "net/transport.h"

#define REASON_MAX 512
#define PROBE_FROM UINT16_MAX /* the sender in a probe (link_encryption.c): no host has this id */
#define CONNECTIONS_MAX (LINK_HOSTS_MAX + LINK_PENDING_MAX)

enum phase { FREE, DIALLING, GREETING, EXPLAINING, UP, BROKEN };

/* How a connection is dialled: see link_encryption.c. */
enum attempt { ATTEMPT_TLS, ATTEMPT_TLS_AGAIN, ATTEMPT_TLS_SHA384, ATTEMPT_PROBE, ATTEMPT_PLAIN };

struct contest {
	uint64_t until_ns;     /* 0: the connection waits for no other one */
	uint64_t tick, frames; /* links.ticks and the existing link's frames_in when the contest began */
};

struct connection {
	struct transport transport;
	enum phase phase;
	bool dialled, dirty;
	bool holds;                    /* everything that is queued came from links_hold() */
	bool is_patient;               /* it has LINK_CROWD_MS for its hello */
	bool said_votes;               /* the value of `votes` in the hello that we sent */
	uint16_t host;                 /* 0: a pending connection */
	TAILQ_ENTRY(connection) among; /* in the list of free or of pending connections */
	uint64_t begun_ns, begun_tick;
	uint64_t deadline_ns; /* for hello */
	uint64_t up_ns;
	uint64_t frames_in;
	struct contest contest;
	bool id_in_use; /* the peer refused us because another machine has our host id */
	/* how an end of the connection at this point would count; decides when to dial again */
	enum dial_end end;
	struct wire_hello hello;          /* theirs, from EXPLAINING on */
	struct cluster_settings settings; /* the peer's, if `explained` */
	bool explained;
	bool crossed;                       /* we refused a connection from the peer in favour of this one */
	enum attempt attempt, next_attempt; /* of this connection, if it was dialled, and of the next one */
	bool plain;                         /* not encrypted. Neither this nor `tls` is set before the first bytes */
	struct tls_connection *tls;
	struct stream in;            /* frames; before TLS starts, the start of the first TLS record */
	struct stream_buffer frames; /* queued, to be encrypted */
	char address[ADDRESS_TEXT];  /* of the other end, for reasons */
	char broken[REASON_MAX];     /* why it is BROKEN */
};

struct peer {
	struct link_peer is;
	struct connection *connection;
	struct dial dial;
	enum attempt attempt; /* of the next dial */
};

TAILQ_HEAD(connections, connection);

struct links {
	struct loop *loop;
	struct link_config config;
	struct tls_context *tls_context; /* NULL: no key */
	link_handler *handler;
	void *context;
	struct peer *peers;
	unsigned n_peers;
	uint16_t peer_of[LINK_HOSTS_MAX]; /* host id -> index in `peers` + 1; 0: no peer */
	struct connection *connections;   /* one for each peer, and the pending ones */
	uint32_t n_connections;           /* how many entries of `connections` were ever used */
	uint32_t n_pending;
	struct connections free, pending; /* the oldest pending connection first */
	uint32_t *dirty;                  /* connections with something queued */
	uint32_t n_dirty;
	uint16_t holding[LINK_HOSTS_MAX]; /* hosts for which frames were held since links_push_all() */
	unsigned n_holding;
	bool is_holding[LINK_HOSTS_MAX]; /* [host]: the host is in `holding` */
	uint64_t next_ns;                /* nothing is due before; 0: the first tick is still to come */
	uint64_t ticks;
	uint64_t admitted_ns; /* when a connection with is_patient last became a link */
	bool begun;
	bool contested; /* some connection may be waiting in duplicate_host.c */
	int listening[1 + 2 * ADDRESSES_MAX];
	unsigned n_listening;
	bool full;                             /* the limit of pending connections was reached, so none are accepted */
	unsigned char decrypted[TLS_READ_MAX]; /* scratch buffer for tls_read() */
	const struct transport_handler *transport_handler;
	struct rdma *rdma;
};

/* The low half of a loop tag is the index of a connection, or one of these values. */
#define LINK_LISTENER UINT32_MAX
#define LINK_RDMA_COMPLETION (UINT32_MAX - 1)
#define LINK_RDMA_FAULT (UINT32_MAX - 2)

static inline struct peer *find_peer(const struct links *ls, uint16_t host)
{
	return host < LINK_HOSTS_MAX && ls->peer_of[host] ? &ls->peers[ls->peer_of[host] - 1] : NULL;
}

static inline bool is_pending(const struct connection *c)
{
	return !c->dialled && (c->phase == GREETING || c->phase == EXPLAINING);
}

static inline bool deserves_patience(const struct connection *c)
{
	return c->phase == GREETING && !c->is_patient && c->tls && tls_has_shown_key(c->tls);
}

static inline bool may_use_rdma(const struct links *ls, const struct connection *c)
{
	return c->tls || ls->config.rdma == LINK_RDMA_PLAIN_TOO;
}

static inline bool is_open(const struct connection *c)
{
	return c->phase == GREETING || c->phase == EXPLAINING || c->phase == UP;
}

/* ---- connection.c ---- */

/* Closes a connection, and reports LINK_DOWN if it was up, else LINK_REFUSED. */
void link_end(struct links *ls, struct connection *c, const struct cluster_settings *settings, uint64_t now_ns,
	      const char *format, ...) __attribute__((format(printf, 5, 6)));
#define end(ls, c, now_ns, ...) link_end(ls, c, NULL, now_ns, __VA_ARGS__)

struct connection *link_begin(struct links *ls, int fd, enum phase phase, uint64_t now_ns);
void link_tell_refused(struct links *ls, uint16_t host, const char *reason);

/* Ends a link that is up without calling the handler. LINK_DOWN is reported in a later turn of the loop. */
void link_break(struct connection *c, const char *reason);
void link_free_connection(struct links *ls, struct connection *c); /* calls no handler */
void link_remove_pending(struct links *ls, struct connection *c);
void link_plan_dial(struct links *ls, struct peer *p, enum dial_end how, uint64_t up_ns, uint64_t now_ns);

static inline struct stream_buffer *link_queue(struct connection *c)
{
	return c->tls ? &c->frames : &c->transport.queued;
}

/* Queues a frame. False: out of memory. */
bool link_enqueue(struct links *ls, struct connection *c, const void *frame, size_t len);
/* The next links_flush() pushes this connection. */
void link_make_dirty(struct links *ls, struct connection *c);
/* Encrypts what is queued and hands it to the transport, unless that is still sending. Calls no handler. */
void link_push(struct connection *c);
/* Answers a plain connection with an alert that asks for TLS. */
void link_demand_tls(struct connection *c);

/* ---- link_accept.c ---- */

void link_accepted(struct links *ls, int result, uint64_t now_ns); /* a descriptor, or -errno */
void link_add_pending(struct links *ls, struct connection *c);
/*
 * Extends the deadline of a connection that deserves_patience(). It is called in the next tick, when our answer to the
 * handshake is sent.
 */
void link_await_handshake(struct links *ls, struct connection *c, uint64_t now_ns);
/* Returns true if the loop has run often enough to have read whatever a pending connection has sent. */
bool link_was_read(const struct links *ls, const struct connection *c);
/* Once a tick: closes stalled pending connections if others wait. Returns when to be called next. */
uint64_t link_make_room(struct links *ls, uint64_t now_ns);

/* ---- duplicate_host.c ---- */

/*
 * Is called for a compatible hello. Returns true if its host is already linked with another nonce; link_contest_tick()
 * then answers the hello later.
 */
bool link_contest_begin(struct links *ls, struct connection *c, uint64_t now_ns);
uint64_t link_contest_tick(struct links *ls, uint64_t now_ns); /* returns when to be called next */

/* ---- link_peers.c ---- */

/* Returns 0, or -EINVAL for a host id that is invalid, our own, or listed twice. */
int link_add_peers(struct links *ls, const struct link_peer *peers, unsigned n);
bool link_is_welcome(const struct links *ls, const struct peer *p);
/* Returns the peer that sent this hello, adding it as a guest if that is allowed. Returns NULL if it may not link. */
struct peer *link_admit(struct links *ls, const struct wire_hello *hello, bool has_key);

/* ---- hello_exchange.c ---- */

/* Queues our hello to a host. False: out of memory. */
bool link_send_hello(struct links *ls, struct connection *c, uint16_t to);
/* Sends a hello that refuses the connection. With `explain`, our settings follow it. */
void link_send_refusal(struct links *ls, struct connection *c, bool explain);
/* Ends a connection that is EXPLAINING. */
void link_unexplained(struct links *ls, struct connection *c, uint64_t now_ns);
/* These two answer a compatible hello. */
void link_welcome(struct links *ls, struct connection *c, uint64_t now_ns);
void link_refuse_duplicate(struct links *ls, struct connection *c, const struct connection *link, uint64_t now_ns);
/* Takes a frame of a connection that is GREETING or EXPLAINING. True: it is a hello that fits, and needs an answer. */
bool link_receive_greeting(struct links *ls, struct connection *c, const unsigned char *frame, size_t len,
			   uint64_t now_ns);

/* ---- framing.c ---- */

/* Takes decrypted bytes. May end the connection. */
void link_receive_frames(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len,
			 uint64_t now_ns);

/* ---- link_encryption.c ---- */

/* Queues the first bytes of a connection that we dialled. False: out of memory. */
bool link_begin_dialled(struct links *ls, struct connection *c);
/* Takes what the transport has brought. May end the connection. */
void link_arrived(struct links *ls, struct connection *c, const unsigned char *bytes, size_t len, uint64_t now_ns);
/* For a connection that ends: if our TLS handshake got no answer, plans the next attempt and returns the reason; else
 * NULL. */
const char *link_tls_unanswered(const struct links *ls, struct connection *c);

#endif
