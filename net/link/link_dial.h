/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_dial: when a host is connected to, and at which of its addresses. The same for every kind of link.
 *
 * Of two hosts one dials. Between voters, the other host makes a reverse connect when no link has come for a while,
 * because the dialling host may have lost it from its configuration, or may not reach it. An eager host makes the
 * reverse connect at once, both at first and when the link was lost.
 *
 * Pure. Used by: links.
 */
#ifndef PAXSHM_NET_LINK_LINK_DIAL_H
#define PAXSHM_NET_LINK_LINK_DIAL_H

#include "net/link/link.h"

struct dial {
	uint64_t at_ns; /* NEVER: not now, or not by us */
	uint64_t pause_ns;
	unsigned address; /* index into the peer's addresses */
	bool yields;      /* this side waits longer after crossing dials; the caller sets it on one side only */
};

enum dial_end {
	DIAL_FAILED,  /* nobody there, or somebody else */
	DIAL_REFUSED, /* the peer's settings differ from ours */
	/* The peer is compatible, but dials us itself: it knows no reverse connects, or is dialling right now. */
	DIAL_DECLINED,
	DIAL_CROSSED, /* each side refused the other, because by its own configuration each is the dialler */
	DIAL_AGAIN,   /* a step in finding out how to encrypt: the next one follows at once */
	DIAL_LOST,    /* it was up, for `up_ns` */
};

/* Schedules the first dial. `reverse_ns` is how long to wait for the other host before a reverse connect. */
void dial_begin(struct dial *d, const struct link_peer *peer, uint64_t reverse_ns, uint64_t now_ns);
/* Schedules the next dial after a connection has ended. */
void dial_again(struct dial *d, const struct link_peer *peer, enum dial_end how, uint64_t up_ns, uint64_t now_ns);

#endif
