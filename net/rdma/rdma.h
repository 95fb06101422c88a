/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdma: moves links that are up from TCP to RDMA, and back when that fails. It replaces the transport of their
 * connections (net/transport.h), so TLS and framing notice nothing.
 *
 *     dialling side                                    accepting side
 *     ENDPOINT: my queue pair           -- TCP -->
 *                                       <-- TCP --     ENDPOINT: mine, connected to yours; or none
 *     connects; a full-sized probe      -- RDMA ->
 *                                       <- RDMA --     a full-sized probe: large packets get through both ways
 *     "so many bytes come by TCP"       -- RDMA ->
 *     all later bytes                   -- RDMA ->
 *                                       <- RDMA --     the same
 *
 * When a queue pair fails or stalls, a side falls back to TCP. It sends the number of bytes that it has received by
 * RDMA, 8 bytes behind those that it had announced. The other side does the same, and each continues with the first
 * byte that the other lacks. If a queue pair fails during the change to RDMA, one side does not know what the other has
 * seen: the link ends, and is dialled again at once.
 *
 * The TCP connection stays open all the time. It ends at once when the other agent dies.
 *
 * Used by: links.
 */
#ifndef PAXSHM_NET_RDMA_RDMA_H
#define PAXSHM_NET_RDMA_RDMA_H

#include "net/transport.h"
#include "net/wire.h"

struct rdma_handler {
	/* Queues an ENDPOINT frame for a host. False: out of memory. */
	bool (*send_endpoint)(void *context, uint16_t host, const struct rdma_endpoint *endpoint);
	/* The link goes by RDMA now; or by TCP, for a reason that is reported once while nothing changes. */
	void (*changed)(void *context, uint16_t host, bool by_rdma, const char *reason);
	/* Whether the cluster depends on this host: some pinned memory is kept for such links. */
	bool (*is_essential)(void *context, uint16_t host);
	unsigned (*count_peers)(void *context); /* also those to come: the queues of an open device cannot grow */
};

struct rdma_config {
	bool enabled;   /* false: offers of other hosts are declined */
	unsigned hosts; /* ids are below it */
	struct loop *loop;
	uint64_t completion_tag, fault_tag; /* of the device's watches in the loop */
	const struct rdma_handler *handler;
	void *context;
};

struct rdma;

struct rdma *rdma_new(const struct rdma_config *config); /* NULL: out of memory */
void rdma_free(struct rdma *r);                          /* after all links are down; NULL is fine */

/* The link to this host may go by RDMA. The side that has dialled offers it. */
void rdma_link_up(struct rdma *r, uint16_t host, struct transport *t, bool dialled);
/* Must be called before any connection is freed, even one that rdma_link_up() has not seen. */
void rdma_link_down(struct rdma *r, uint16_t host, const struct transport *t);
/* Handles an ENDPOINT frame of a link for which rdma_link_up() was called. */
void rdma_receive_endpoint(struct rdma *r, uint16_t host, const unsigned char *frame, size_t len, uint64_t now_ns);

/* These are the RDMA parts of links_tick(), links_flush() and the like; see link.h. */
uint64_t rdma_tick(struct rdma *r, uint64_t now_ns);
void rdma_flushed(struct rdma *r);
uint64_t rdma_sleep(struct rdma *r, uint64_t until_ns);
void rdma_event(struct rdma *r, uint64_t tag);
void rdma_poll(struct rdma *r);
uint64_t rdma_messages(const struct rdma *r);

#endif
