/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs: the interface to an RDMA device. A queue pair carries messages of up to VERBS_MESSAGE bytes between two hosts,
 * in order, until it fails. After a failure the two hosts must find out themselves which messages arrived. For that,
 * the last messages sent can be read again by their position in the stream (rdma_fallback.c).
 *
 * libibverbs is loaded when a device is opened, so that paxshmd runs without it. Its types and error codes do not
 * pass this interface. The "bell" is the device's completion channel.
 *
 *   verbs_library.c   libibverbs, opened at run time
 *   verbs_device.c    the device, its completions and its bell
 *   verbs_port.c      its port with the address of a link: RoCE v2 or InfiniBand
 *   verbs_pair.c      queue pairs and their buffers
 *   verbs_none.c      in place of these, where the build found no headers of libibverbs
 *
 * Only verbs_open() and pair_connect() may wait. Used by: links. One thread, and not before a fork.
 */
#ifndef PAXSHM_NET_RDMA_VERBS_H
#define PAXSHM_NET_RDMA_VERBS_H

#include "net/address.h"
#include "net/stream.h"
#include "net/wire.h"

#define VERBS_MESSAGE 4096u
#define VERBS_SLOTS 64u                                    /* messages to receive, and as many to send */
#define VERBS_PAIR_BYTES (2 * VERBS_SLOTS * VERBS_MESSAGE) /* pinned for each pair */

struct verbs;
struct verbs_pair;

/* ---- the device ---- */

/* Whether this host has any RDMA device. */
bool verbs_exist(void);

/* Opens the device that has this address, for up to `pairs` pairs: 0, or -errno and *ret_why says for the log what is
 * missing. */
int verbs_open(struct verbs **ret, const union address *own, unsigned pairs, const char **ret_why);
void verbs_close(struct verbs *v); /* after all its pairs; NULL is fine */

/*
 * Returns two descriptors to poll. The first, the completion channel, is readable when something has arrived since
 * verbs_arm(). The second is readable when the device reports a fault.
 */
void verbs_event_fds(const struct verbs *v, int ret_fds[2]);
/*
 * Call verbs_on_cq_event() when the first descriptor is readable, and verbs_on_async_event() for the second. Pairs may
 * have failed afterwards.
 */
void verbs_on_cq_event(struct verbs *v);
void verbs_on_async_event(struct verbs *v);
/*
 * Reads the event that verbs_on_cq_event() has left in the completion channel, which stays readable until then. This
 * costs a system call, so call it after the answers have been sent.
 */
void verbs_get_cq_event(struct verbs *v);
/*
 * Fails all pairs if the device is being removed. Call it periodically: some drivers report no event, and the removal
 * waits until nobody has the device open.
 */
void verbs_check(struct verbs *v);
/*
 * Arms the completion channel before the caller sleeps. Returns false if a message has arrived meanwhile, and the
 * caller must not sleep.
 */
bool verbs_arm(struct verbs *v);

struct verbs_message {
	struct verbs_pair *pair;
	const unsigned char *bytes; /* valid until the next verbs_next(), or until the pair ends */
	size_t len;
};

/* A pair has failed since the last call. */
bool verbs_failed(struct verbs *v);

/*
 * verbs_poll_cq() polls for completions, and returns false if there are none. verbs_next() then returns their messages
 * one by one, for any pair. Read the clock between the two calls: a lease that is counted from a time before its
 * message arrived would be wrong.
 */
bool verbs_poll_cq(struct verbs *v);
bool verbs_next(struct verbs *v, struct verbs_message *ret);

/* ---- a pair of queues, for one host ---- */

/* `own` is our end of the TCP connection to that host; `tag` is the caller's. 0, or -errno as above. *ret_endpoint is
 * for the other side. */
int pair_open(struct verbs_pair **ret, struct verbs *v, const union address *own, uint32_t tag,
	      struct rdma_endpoint *ret_endpoint, const char **ret_why);
void pair_close(struct verbs_pair *p); /* NULL is fine */
uint32_t pair_tag(const struct verbs_pair *p);

/*
 * Connects to the peer's queue pair. Returns 0 or -errno. Over Ethernet the kernel waits up to a second if it lacks the
 * peer's hardware address, so TCP must have used the same route just before.
 */
int pair_connect(struct verbs_pair *p, const struct rdma_endpoint *theirs);

/* NULL: the port of this endpoint belongs to the host with this address, and can be reached. Else why not, for the
 * log. */
const char *pair_cannot_reach(const struct verbs_pair *pair, const struct rdma_endpoint *endpoint,
			      const union address *host);

/* Sends as much as fits, and returns that number of bytes. The completion channel signals when there is room again. */
size_t pair_send(struct verbs_pair *p, const void *bytes, size_t len);
/* How many messages were sent, and how many of them the device of the other side has taken. */
uint64_t pair_sent(const struct verbs_pair *p);
uint64_t pair_taken(const struct verbs_pair *p);
const char *pair_failure(const struct verbs_pair *p); /* NULL: none so far */

/* Stops the pair. It receives nothing more, but verbs_next() still returns what has already arrived. */
void pair_stop(struct verbs_pair *p);
uint64_t pair_received(const struct verbs_pair *p); /* total bytes that verbs_next() has returned */
/* Adds the last VERBS_SLOTS messages to `out`, whether they have arrived or not: 0 or -ENOMEM. *ret_from: how many
 * bytes were sent before them. */
int pair_sent_last(const struct verbs_pair *p, struct stream_buffer *out, uint64_t *ret_from);

#endif
