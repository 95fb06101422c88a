/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What the files behind rdma.h share. Each calls only those below it:
 *
 *   rdma.c            a turn of the loop: what is due for each link
 *   rdma_negotiate.c  whether a link goes by RDMA: offer and answer
 *   transport_rdma.c  the transport: sending, and the socket's bytes beside those of the queue pair
 *   rdma_fallback.c   back to TCP, without losing a byte
 *   rdma_receive.c    messages of the queue pairs: the change to RDMA, then bytes
 *   rdma_path.c       the device, and the life of a path
 */
#ifndef PAXSHM_NET_RDMA_INTERNAL_H
#define PAXSHM_NET_RDMA_INTERNAL_H

#include "lib/base/base.h"
#include "net/rdma/rdma.h"
#include "net/rdma/verbs.h"

#define POSITION 8u /* bytes of a position in the stream */
/* RDMA counts as stalled after this long. A busy host is faster; a cut cable delays locks by this time. */
#define STALL_MS 100u
#define NO_DEVICE_MS 600000u /* a host that never had a device seldom searches, because that takes milliseconds */

/* The state of a connection that goes by RDMA, or is changing over. */
struct rdma_path {
	struct verbs_pair *pair;          /* NULL if the path falls back once the peer has sent its position */
	uint32_t number;                  /* the number of the queue pair */
	uint32_t messages;                /* messages received, counted up to 3 */
	bool turns, out;                  /* whether sending is about to change to RDMA, and whether it has */
	uint64_t in_from;                 /* stream position from which the peer sends by RDMA; NEVER: not known yet */
	struct stream_buffer early;       /* bytes that came by RDMA before the last bytes by TCP */
	size_t bytes_posted;              /* how much of `in_flight` has been posted to the queue pair */
	uint64_t told_ns;                 /* when both directions had changed to RDMA; 0 until then */
	bool sending;                     /* the other side's device may not have taken everything yet */
	uint64_t taken;                   /* messages that the peer's device had acknowledged at the last check */
	uint64_t due_ns;                  /* deadline for the next acknowledgement, or for completing the change */
	struct stream_buffer kept;        /* the last bytes that we sent by RDMA */
	uint64_t kept_from;               /* the stream position of `kept` */
	unsigned char position[POSITION]; /* the peer's position in a fallback, as far as it has arrived */
	size_t position_len;
};

/* Each host id has one link, which outlasts the host's connections. */
struct rdma_link {
	struct rdma *rdma;
	uint16_t host;
	struct transport *transport; /* NULL: the link is down, or may not use RDMA */
	bool dialled;
	struct rdma_path *path; /* NULL if the link uses only TCP */
	uint64_t offer_at_ns;
	uint32_t pause_ms;
	const char *why_not; /* the last reported reason for using TCP */
	bool had_rdma;
};

struct rdma {
	struct rdma_config config;
	struct rdma_link *links; /* indexed by host id */
	unsigned n_links;        /* one more than the highest host id that was ever linked */
	struct verbs *device;    /* it is open while there are queue pairs */
	unsigned pairs;
	uint64_t now_ns, next_ns; /* the times of the last tick and of the next one */
	bool waiting;             /* some link has bytes for which its queue pair had no room */
	uint64_t messages;        /* messages received so far */
	const char *why_not;      /* the last reported reason for using TCP, on any link */
	const char *why_none;     /* why no device could be opened */
	uint64_t none_until_ns;   /* no device is looked for before this time */
	bool looked;              /* rdma_expect_offer() has checked whether this host has a device */
	bool had_any;             /* some link has used RDMA */
};

/* Whether the link has changed over in both directions. */
static inline bool path_is_complete(const struct rdma_path *p)
{
	return p->out && p->in_from != NEVER;
}

/* False after a handler has closed or broken the connection. */
static inline bool rdma_link_is_up(const struct rdma_link *l)
{
	return l->transport && !l->transport->stopped;
}

static inline void rdma_link_fail(const struct rdma_link *l, const char *reason, uint64_t now_ns)
{
	l->transport->handler->failed(l->transport, reason, now_ns);
}

/* ---- rdma_negotiate.c ---- */

void rdma_offer(struct rdma_link *l, uint64_t now_ns);
/* Lets the accepting side report a missing device, because no offer may ever come. */
void rdma_expect_offer(struct rdma_link *l);

/* ---- transport_rdma.c ---- */

extern const struct transport_ops transport_rdma;
/* Sends the bytes that did not fit into the queue pair earlier. */
void rdma_send_rest(struct rdma_link *l);

/* ---- rdma_fallback.c: both may end the connection ---- */

/* Sends our position, and keeps what the peer may lack. `told` says that the peer has already fallen back. */
void rdma_fall_back(struct rdma_link *l, bool told, const char *why, uint64_t now_ns);
/*
 * Takes TCP bytes that follow the peer's announced end of TCP, which means that the peer has fallen back. Returns how
 * many of them belong to its 8-byte position.
 */
size_t rdma_receive_position(struct rdma_link *l, const unsigned char *bytes, size_t len, uint64_t now_ns);

/* ---- rdma_receive.c ---- */

/* Delivers all messages that have come so far. May end connections. */
void rdma_receive_all(struct rdma *r);

/* ---- rdma_path.c ---- */

/* Returns 0 and our endpoint, or -errno and the reason. */
int path_open(struct rdma_link *l, struct rdma_endpoint *ret_endpoint, const char **ret_why);
void path_close_pair(struct rdma_link *l);
void path_close(struct rdma_link *l); /* closes the path, if any, so that the link uses TCP again */
void path_due_at(struct rdma_link *l, uint64_t due_ns);
void path_send_probe(const struct rdma_link *l);
/* Lets our next bytes go by RDMA, as soon as the loop has sent the last ones by TCP. */
void path_turn_out(struct rdma_link *l);
/* Schedules this side's next offer of RDMA. `lived` says that the path worked for a long time. */
void rdma_pause(struct rdma_link *l, bool lived, uint64_t now_ns);
/* Closes a path that has carried no bytes of the stream yet, and schedules the next offer. */
void rdma_give_up(struct rdma_link *l, const char *why, uint64_t now_ns);
void rdma_report(const struct rdma_link *l, bool by_rdma, const char *reason);
void rdma_report_once(struct rdma_link *l, const char *why);
void rdma_close_device(struct rdma *r);

#endif
