/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_negotiate: whether a link goes by RDMA. The side that dialled offers its endpoint, and the other side answers
 * with its own. */
#include <errno.h>

#include "net/rdma/internal.h"

#define OFFER_MS 1000u           /* from the offer until bytes go by RDMA */
#define ANSWER_MS (2 * OFFER_MS) /* the same for the other side, which learns of it later */

static const char no_device[] = "this host has no RDMA device";

static int use_rdma(struct rdma_link *l, struct rdma_endpoint *ret_endpoint, const char **ret_why)
{
	int rc = path_open(l, ret_endpoint, ret_why);

	if (rc)
		return rc;
	l->transport->ops = &transport_rdma;
	l->transport->state = l;
	return 0;
}

static bool send_endpoint(const struct rdma_link *l, const struct rdma_endpoint *endpoint)
{
	return l->rdma->config.handler->send_endpoint(l->rdma->config.context, l->host, endpoint);
}

void rdma_offer(struct rdma_link *l, uint64_t now_ns)
{
	struct rdma_endpoint endpoint;
	const char *why = no_device;

	if (!verbs_exist() || use_rdma(l, &endpoint, &why) < 0 || !send_endpoint(l, &endpoint))
		rdma_give_up(l, why, now_ns);
	else
		path_due_at(l, now_ns + OFFER_MS * NS_PER_MS);
}

void rdma_expect_offer(struct rdma_link *l)
{
	if (!l->rdma->looked && !verbs_exist())
		rdma_report_once(l, no_device);
	l->rdma->looked = true;
}

/*
 * Connects our queue pair to the peer's. This does not block on address resolution, because the TCP connection has just
 * used the same route.
 */
static int connect_to(const struct rdma_link *l, const struct rdma_endpoint *theirs, const char **ret_why)
{
	union address peer = { 0 };
	socklen_t len = sizeof(peer);

	ASSERT(l->path);
	*ret_why = "the TCP connection has ended";
	if (getpeername(l->transport->fd, &peer.any, &len))
		return -ENOTCONN;
	*ret_why = pair_cannot_reach(l->path->pair, theirs, &peer);
	if (*ret_why)
		return -EADDRNOTAVAIL;
	*ret_why = "the RDMA devices of the two hosts cannot be connected";
	return pair_connect(l->path->pair, theirs);
}

static void receive_offer(struct rdma_link *l, const struct rdma_endpoint *theirs, uint64_t now_ns)
{
	struct rdma_endpoint endpoint = { 0 };
	const char *why = no_device;
	bool able = l->rdma->config.enabled && verbs_exist();

	path_close(l); /* An earlier offer may have left a path. */
	if (able && (use_rdma(l, &endpoint, &why) < 0 || connect_to(l, theirs, &why) < 0)) {
		path_close(l);
		endpoint = (struct rdma_endpoint){ 0 };
		rdma_report_once(l, why);
	}
	endpoint.answers = theirs->pair;
	if (!send_endpoint(l, &endpoint))
		path_close(l);
	else if (l->path)
		path_due_at(l, now_ns + ANSWER_MS * NS_PER_MS);
}

static void receive_answer(struct rdma_link *l, const struct rdma_endpoint *theirs, uint64_t now_ns)
{
	const char *why = "the peer has no RDMA device, or does not use it: see the peer's log";

	if (!l->path || l->path->number != theirs->answers || l->path->messages)
		return; /* This answers an offer that we have given up. */
	if (theirs->pair && connect_to(l, theirs, &why) == 0) {
		path_send_probe(l);
		return;
	}
	rdma_give_up(l, why, now_ns);
	if (!theirs->pair && !l->had_rdma)
		l->offer_at_ns = now_ns + NO_DEVICE_MS * NS_PER_MS;
}

void rdma_receive_endpoint(struct rdma *r, uint16_t host, const unsigned char *frame, size_t len, uint64_t now_ns)
{
	struct rdma_link *l = &r->links[host];
	struct rdma_endpoint endpoint;

	ASSERT(l->transport);
	if (wire_get_endpoint(frame, len, &endpoint) < 0 || (l->path && (l->path->out || l->path->in_from != NEVER)))
		rdma_link_fail(l, "the peer sent an invalid or unexpected RDMA offer", now_ns);
	else if (l->dialled)
		receive_answer(l, &endpoint, now_ns);
	else
		receive_offer(l, &endpoint, now_ns);
}
