/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdma_path: what the rooms of links by RDMA share. Nobody outside them includes this.
 *
 *   rdma_negotiate.c   whether a link goes by RDMA: the device, and the two sides' cards
 *   transport_rdma.c   its bytes, and when something is due
 *   rdma_fallback.c  back to TCP, without losing any
 */
#ifndef PAXSHM_NET_RDMA_RDMA_PATH_H
#define PAXSHM_NET_RDMA_RDMA_PATH_H

#include "net/link/internal.h"
#include "net/rdma/verbs.h"

#define POSITION 8u /* bytes of a number of bytes */

/* Of a connection that goes by RDMA, or is changing over. */
struct rdma_path {
	struct verbs_pair *pair;    /* NULL: back to TCP as soon as the other side has said what it has */
	uint32_t number;            /* of the pair */
	uint32_t messages;          /* heard, up to 3 */
	bool turns, out;            /* our bytes will go by RDMA; they do */
	uint64_t in_from;           /* theirs do from that one on; NEVER: not yet */
	struct stream_buffer early; /* those that came before the last one by TCP */
	size_t flown;               /* of what is `flying` */
	uint64_t told_ns;           /* since when it goes by RDMA both ways; 0: not yet */
	bool sending;               /* something may not have been taken yet … */
	uint64_t taken;             /* … by the other side's device, and this was … */
	uint64_t due_ns;            /* … must have grown by then. Before the change: it must have come by then */
	struct stream_buffer kept;  /* the last that we sent by RDMA … */
	uint64_t kept_from;         /* … from that byte on */
	unsigned char word[POSITION];
	size_t word_len;
};

/* A link that has changed over in both directions. */
static inline bool rdma_is_changed(const struct rdma_path *w)
{
	return w->out && w->in_from != NEVER;
}

/* ---- rdma_negotiate.c ---- */

void rdma_tell(struct links *ls, const struct connection *c, bool rdma, const char *reason);
/* Something is due then. */
void rdma_look_at(struct links *ls, struct rdma_path *w, uint64_t due_ns);
void rdma_close_pair(struct links *ls, struct rdma_path *w);
/* When this side offers RDMA again. */
void rdma_pause(struct links *ls, struct connection *c, bool lived, uint64_t now_ns);
/* Nothing has gone by RDMA yet. */
void rdma_give_up(struct links *ls, struct connection *c, const char *why, uint64_t now_ns);
void rdma_offer(struct links *ls, struct connection *c, uint64_t now_ns);
/* Of the side that was dialled: without a device it says so, though no offer may ever come. */
void rdma_expect_offer(struct links *ls, const struct connection *c);
void rdma_send_probe(struct connection *c);

/* ---- rdma_fallback.c ---- */

/* Says what we have, and keeps what the other side may lack. `told`: it has returned already. May end the connection. */
void rdma_fall_back(struct links *ls, struct connection *c, bool told, const char *why, uint64_t now_ns);

#endif
