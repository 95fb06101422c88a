/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link: the seam between agents. Whole frames to and from other hosts, in order, while a connection
 * stands; when it breaks, what was under way is lost and the agent is told.
 *
 * Each is a TCP connection, whose bytes may go by RDMA (net/transport.h); the simulator has links of its own.
 *
 * Used by: the reactor.
 */
#ifndef PAXSHM_NET_LINK_LINK_H
#define PAXSHM_NET_LINK_LINK_H

#include "net/address.h"
#include "net/loop/loop.h"
#include "net/tls/tls.h"
#include "net/transport.h"
#include "net/wire.h"

#define LINK_BACKLOG TRANSPORT_BACKLOG /* bytes that may wait for one host; then its connection is closed */
#define LINK_HELLO_MS 2000u            /* a connection that has not said hello by then is closed */
#define LINK_CROWD_MS 30000u           /* the same for a TLS handshake that may be waiting in a crowd */
#define LINK_HOSTS_MAX 1024u           /* host ids are below it */
#define LINK_PENDING_MAX 256u          /* connections at once that have not said hello; more are not accepted */
/* the accepting side starts a reverse connect after so long without a link … */
#define LINK_REVERSE_AFTER_MS 1000u
#define LINK_REVERSE_EVERY_MS 250u /* … and so often while nobody answers */

enum link_rdma {
	LINK_RDMA_NO,
	/* for encrypted links, if both hosts can. The peer of a plain link may not know the endpoint frame */
	LINK_RDMA_AUTO,
	LINK_RDMA_PLAIN_TOO
}; /* for paxbench, which has its like at the other end */

struct link_peer {
	uint16_t host;
	char name[64];
	union address addresses[ADDRESSES_MAX]; /* may be none yet: links_moved() */
	bool dial;                              /* this side connects; otherwise it is connected to */
	bool reverse;                           /* is connected to, and connects itself when no link comes */
	bool eager; /* reverse connects at once: the other side may not know that it should connect */
	bool once;  /* links_connect_once() has asked for the connection that is being made */
	bool guest; /* links only while link_admits says so */
};

/* Whether a guest may link, or a host that is not among the peers: asked for each connection, and before each dial. */
typedef bool link_admits(void *context, uint16_t host);

/* For a connection that says hello as a linked host, with another nonce. If that nonce is registered, it replaces the
 * link at once. Otherwise the linked host is sent a probe, a frame that it answers, and keeps its link if any frame
 * comes. */
typedef bool link_is_registered(void *context, const struct wire_hello *hello);
typedef void link_probe(void *context, uint16_t host);

/* Answers the frame of a process that has the key and no host id: link_query.h. Returns the length of the frame in
 * `ret`; 0: there is no answer. */
#define LINK_QUERY_FROM (UINT16_MAX - 1) /* in the TLS identity of such a process */
#define LINK_QUERY_MAX 256u              /* bytes of either frame */
typedef size_t link_answer(void *context, const unsigned char *frame, size_t len, unsigned char ret[LINK_QUERY_MAX]);

/* For a connection whose first TLS record names another cluster. True: the caller has dealt with it, perhaps by passing
 * a copy of `fd` to links_adopt() in another process; it is closed here without a word. */
typedef bool link_divert(void *context, uint64_t cluster_id, int fd, const unsigned char *record, size_t len);

struct link_config {
	struct wire_hello hello; /* ours, but for `to`; history and votes may change later: links_set_hello() */
	uint64_t remembers;      /* the history that this host knew before it lost its state; 0: none */
	struct cluster_settings settings; /* what hello.voters_id stands for */
	const struct link_peer *peers;    /* copied */
	unsigned n_peers;
	link_admits *admits; /* NULL: nobody else */
	link_answer *answer; /* not NULL: membership is open: any host that has the key may connect */
	link_divert *divert; /* NULL: such connections are refused */
	link_is_registered *is_registered;
	link_probe *probe; /* both NULL: the later connection always replaces the link */
	int listen_fd;     /* bound and listening, -1: none; stays the caller's */
	enum link_rdma rdma;
	uint32_t first_reverse_ms; /* after so long, when nobody has connected by then */
	struct tls_keys keys;      /* n 0: links are not encrypted. Else all are, … */
	bool insecure;             /* … but those to hosts that know no key */
};

enum link_event_kind {
	LINK_UP,    /* hello of the other side was read and fits */
	LINK_DOWN,  /* a link that was up is gone; reason */
	LINK_FRAME, /* a whole frame, not a hello; valid during the handler only */
	/* a link that is up goes by RDMA now; or by TCP, reason, which is told once while nothing changes */
	LINK_TRANSPORT,
	/* a connection was closed before it was up; host 0 when nobody knows which; reason; perhaps hello, settings */
	LINK_REFUSED,
};

struct link_event {
	enum link_event_kind kind;
	uint16_t host;
	bool encrypted;                          /* UP */
	const char *address;                     /* UP: of the other end */
	const struct wire_hello *hello;          /* UP; REFUSED: NULL unless it came */
	const struct cluster_settings *settings; /* REFUSED: of a host with other ones that said which; else NULL */
	bool usual;      /* REFUSED: not logged: a reverse connect got no answer, or two connections crossed */
	bool id_in_use;  /* REFUSED: by that host, which is linked to another machine with our id */
	bool rdma;       /* TRANSPORT */
	uint64_t now_ns; /* FRAME: CLOCK_MONOTONIC, not before it had come */
	const unsigned char *frame; /* FRAME */
	size_t len;
	const char *reason; /* for the log: what happened and what to do, without the host's name */
};

typedef void link_handler(void *context, const struct link_event *event);

struct links;

/* Tags of its loop watches have the top byte LINK_TAG. Dials begin with the first links_tick(). 0; -EINVAL: a host
 * that is 0, ourselves, or there twice; -ENOMEM; or an error of tls_context_open(), whose reason the handler gets as
 * REFUSED. */
#define LINK_TAG 0x4cull
int links_open(struct links **ret, struct loop *loop, const struct link_config *config, link_handler *handler,
	       void *context);
void links_close(struct links *ls); /* NULL is fine. No events; not from a handler */

/* For connections that say hello from now on. */
void links_set_hello(struct links *ls, const struct wire_hello *hello);
void links_set_settings(struct links *ls, const struct cluster_settings *settings);

/* A host is somewhere else now. A link that is up stays; else it is dialled there at once, if this side dials. */
void links_moved(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX]);

/* Makes eager reverse connects to a host from now on, at these addresses. One that is no peer yet becomes a guest.
 * `host`: a valid id, not ours. */
void links_seek(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX]);

/* Tries each of these addresses once, unless there is a connection to that host, or this side makes one anyway. One
 * that is no peer yet becomes a guest. `host`: a valid id, not ours. */
void links_connect_once(struct links *ls, uint16_t host, const union address addresses[ADDRESSES_MAX]);

/* From now on this side waits to be connected to, however long. */
void links_stop_reverse_connect(struct links *ls, uint16_t host);

/* Takes connections here, too, as at listen_fd: 0 or -errno. And no more. */
int links_listen(struct links *ls, int fd);
void links_unlisten(struct links *ls, int fd);

/* Takes over a connection that another process has accepted, and from which it has read these bytes. */
void links_adopt(struct links *ls, int fd, const unsigned char *bytes, size_t len, uint64_t now_ns);

/* After links_open(), only links_event(), links_adopt(), links_tick() and links_poll() call the handler; send and drop may be called
 * from it. A link that they close is not up any more when they return; its DOWN comes from the next turn of the loop,
 * which does not wait. */

/* Queues a whole frame (copied): 0; -ENOTCONN: no link; -ENOBUFS: the backlog is full and the link was closed. */
int links_send(struct links *ls, uint16_t host, const void *frame, size_t len);
/* The same, but the frame stays in the queue until links_send() adds another, or until the link is pushed. It may leave
 * earlier: a link holds one TLS record at most. */
int links_hold(struct links *ls, uint16_t host, const void *frame, size_t len);
void links_push(struct links *ls, uint16_t host); /* the next links_flush() sends what is held for this host */
void links_push_all(struct links *ls);
bool links_is_up(const struct links *ls, uint16_t host);

/* A loop event with LINK_TAG. */
void links_event(struct links *ls, const struct loop_event *event, uint64_t now_ns);
/* Once a turn, before flush: starts dials and ends silent connections that are due; answers when to be called next.
 * At once if it has handed out what came by RDMA: the caller has a turn to act on that, as after an event of the
 * loop. */
uint64_t links_tick(struct links *ls, uint64_t now_ns);
/* Hands what was queued since the last call to the loop: at most one send for each connection. */
void links_flush(struct links *ls);
/* Before the loop sleeps until then: answers until when it may; 0: something has come. Who polls need not call it. */
uint64_t links_sleep(struct links *ls, uint64_t until_ns);
/* Who polls calls this behind a turn of the loop without events: watches the RDMA device for a microsecond or so, which
 * takes no system call, and hands out what comes. */
void links_poll(struct links *ls);
/* Messages that have come by RDMA so far: links_tick() and links_poll() find them without an event of the loop. */
uint64_t links_messages(const struct links *ls);

/* Closes the link to a host whose frames make no sense. */
void links_drop(struct links *ls, uint16_t host, const char *reason);

#endif
