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

#define POSITION 8u          /* bytes of a position in the stream */
#define STALL_MS 100u        /* longer than a busy host takes; locks wait for as long when a cable is cut */
#define NO_DEVICE_MS 600000u /* between searches on a host that never had a device: each takes milliseconds */

/* The state of a connection that goes by RDMA, or is changing over. */
struct rdma_path {
	struct verbs_pair *pair;          /* NULL: falls back as soon as the other side has sent its position */
	uint32_t number;                  /* of the pair */
	uint32_t messages;                /* received, up to 3 */
	bool turns, out;                  /* our bytes will go by RDMA; they do */
	uint64_t in_from;                 /* theirs do from this one on; NEVER: not yet */
	struct stream_buffer early;       /* those that came before the last one by TCP */
	size_t flown;                     /* bytes of `in_flight` that the pair has taken */
	uint64_t told_ns;                 /* since when it goes by RDMA both ways; 0: not yet */
	bool sending;                     /* the other side's device may not have taken everything yet */
	uint64_t taken;                   /* messages that it had taken at the last check */
	uint64_t due_ns;                  /* when it must have taken more, or when the change must be complete */
	struct stream_buffer kept;        /* the last bytes that we sent by RDMA */
	uint64_t kept_from;               /* their position */
	unsigned char position[POSITION]; /* of the other side, as far as it has come */
	size_t position_len;
};

/* One for each host id. It outlasts the host's connections. */
struct rdma_link {
	struct rdma *rdma;
	uint16_t host;
	struct transport *transport; /* NULL: the link is down, or may not use RDMA */
	bool dialled;
	struct rdma_path *path; /* NULL: by TCP alone */
	uint64_t offer_at_ns;
	uint32_t pause_ms;
	const char *why_not; /* as was reported last */
	bool had_rdma;
};

struct rdma {
	struct rdma_config config;
	struct rdma_link *links; /* [host] */
	unsigned n_links;        /* no host from this id on was ever linked */
	struct verbs *device;    /* open while there are pairs */
	unsigned pairs;
	uint64_t now_ns, next_ns; /* of the last tick, and when something is due */
	bool waiting;             /* something that was queued found no room */
	uint64_t messages;        /* that have come */
	const char *why_not;      /* as was reported last */
	const char *why_none;     /* no device could be opened */
	uint64_t none_until_ns;   /* none is looked for before */
	bool looked;              /* whether this host has any device, for a link that it did not dial */
	bool had_any;             /* links that went by RDMA */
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
/* On the accepting side: reports a missing device, because no offer may ever come. */
void rdma_expect_offer(struct rdma_link *l);

/* ---- transport_rdma.c ---- */

extern const struct transport_ops transport_rdma;
/* Continues with bytes that had found no room. */
void rdma_send_rest(struct rdma_link *l);

/* ---- rdma_fallback.c: both may end the connection ---- */

/* Sends our position, and keeps what the other side may lack. `told`: the other side has fallen back already. */
void rdma_fall_back(struct rdma_link *l, bool told, const char *why, uint64_t now_ns);
/* Takes bytes by TCP behind the last that were announced. Returns how many belonged to the other side's position. */
size_t rdma_receive_position(struct rdma_link *l, const unsigned char *bytes, size_t len, uint64_t now_ns);

/* ---- rdma_receive.c ---- */

/* Delivers all messages that have come so far. May end connections. */
void rdma_receive_all(struct rdma *r);

/* ---- rdma_path.c ---- */

/* Returns 0 and our endpoint, or -errno and the reason. */
int path_open(struct rdma_link *l, struct rdma_endpoint *ret_endpoint, const char **ret_why);
void path_close_pair(struct rdma_link *l);
void path_close(struct rdma_link *l); /* if there is one; the link goes by TCP again */
void path_due_at(struct rdma_link *l, uint64_t due_ns);
void path_send_probe(const struct rdma_link *l);
/* Lets our next bytes go by RDMA, as soon as the loop has sent the last ones by TCP. */
void path_turn_out(struct rdma_link *l);
/* Sets when this side offers RDMA again. `lived`: the path was good for a long time. */
void rdma_pause(struct rdma_link *l, bool lived, uint64_t now_ns);
/* Closes a path by which nothing has gone yet. */
void rdma_give_up(struct rdma_link *l, const char *why, uint64_t now_ns);
void rdma_report(const struct rdma_link *l, bool by_rdma, const char *reason);
void rdma_report_once(struct rdma_link *l, const char *why);
void rdma_close_device(struct rdma *r);

#endif
