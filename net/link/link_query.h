/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_query: one question to an agent, from a process that has the key and no host id.
 *
 * The question is the only frame of an encrypted connection to an agent's port, and takes the place of the hello. The
 * agent answers with one frame and closes the connection: see link_answer in link.h.
 *
 * It blocks, and needs no event loop. Used by: a host that joins a cluster with open membership.
 */
#ifndef PAXSHM_NET_LINK_LINK_QUERY_H
#define PAXSHM_NET_LINK_LINK_QUERY_H

#include "net/link/link.h"

/* Returns true if this frame is the answer that the caller waits for. */
typedef bool link_query_handler(void *context, const unsigned char *frame, size_t len);

struct link_query {
	const struct tls_keys *keys;
	uint64_t cluster_id;
	const unsigned char *frame;
	size_t len;
	uint16_t host;
	const union address *addresses; /* [ADDRESSES_MAX]; the preferred one first */
	link_query_handler *handler;
	void *context;
	int wait_ms;

	/* Results, zero before the run. */
	union address reached;       /* the address at which the host answered; empty if it did not */
	char reason[TLS_REASON_MAX]; /* why no answer came */
	/* the host's machine accepted a connection, but it was still unanswered at the end */
	bool is_silent;
};

/* Returns 0; -EAGAIN: the handler refused the answer; -EHOSTUNREACH: none came; or an error of tls_context_open(). */
int link_query_run(struct link_query *q);

#endif
