/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs: RDMA. Messages of up to VERBS_MESSAGE bytes between two hosts, in order, through a pair of queues on each
 * side, until something fails. It never says which messages the other side has; that is for the two sides to settle:
 * the last ones can be read again, by their position among all bytes that were sent (rdma_fallback.c).
 *
 * libibverbs is looked for when a device is opened, so that paxshmd runs without it. Its words end here.
 *
 *   verbs_library.c libibverbs, opened at run time
 *   verbs_device.c  the device, its completions and its bell
 *   verbs_port.c    its port with the address of a link: RoCE v2 or InfiniBand
 *   verbs_pair.c    queue pairs and their buffers
 *   verbs_none.c    in place of these, where the build found no headers of libibverbs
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

/* The first is readable when something has come since verbs_arm(), the second when the device reports a fault. */
void verbs_bells(const struct verbs *v, int ret_fds[2]);
/* Call them when it is. Pairs may have failed then. */
void verbs_rang(struct verbs *v);
void verbs_faulty(struct verbs *v);
/* The first may stay readable until this is called: a system call, for when the answers are under way. */
void verbs_silence(struct verbs *v);
/* To be called now and then: when somebody removes the device, all its pairs fail. Some drivers tell nobody, and the
 * removal then waits until nobody has the device open. */
void verbs_check(struct verbs *v);
/* To be called before sleeping: from now on the bell rings. False: something has come meanwhile: do not sleep. */
bool verbs_arm(struct verbs *v);

struct verbs_message {
	struct verbs_pair *pair;
	const unsigned char *bytes; /* valid until the next verbs_next(), or until the pair ends */
	size_t len;
};

/* A pair has failed since the last call. */
bool verbs_failed(struct verbs *v);

/* Looks what has come: false: nothing. Then the next message of that, for any pair. The time must be read between the
 * two: a message that is taken for older than it is could end a lease too late. */
bool verbs_look(struct verbs *v);
bool verbs_next(struct verbs *v, struct verbs_message *ret);

/* ---- a pair of queues, for one host ---- */

/* `own` is our end of the TCP connection to that host; `tag` is the caller's. 0, or -errno as above. *ret_endpoint is
 * for the other side. */
int pair_open(struct verbs_pair **ret, struct verbs *v, const union address *own, uint32_t tag,
	      struct rdma_endpoint *ret_endpoint, const char **ret_why);
void pair_close(struct verbs_pair *p); /* NULL is fine */
uint32_t pair_tag(const struct verbs_pair *p);

/* To the pair of that endpoint. 0 or -errno. Over Ethernet the kernel waits up to a second for the other host's
 * hardware address, if it does not have it: so TCP must have gone the same way just before. */
int pair_connect(struct verbs_pair *p, const struct rdma_endpoint *theirs);

/* NULL: the port of this endpoint belongs to the host with this address, and can be reached. Else why not, for the
 * log. */
const char *pair_cannot_reach(const struct verbs_pair *pair, const struct rdma_endpoint *endpoint,
			      const union address *host);

/* How many of these bytes it took; the bell rings when there is room for the rest. */
size_t pair_send(struct verbs_pair *p, const void *bytes, size_t len);
/* How many messages were sent, and how many of them the device of the other side has taken. */
uint64_t pair_sent(const struct verbs_pair *p);
uint64_t pair_taken(const struct verbs_pair *p);
const char *pair_failure(const struct verbs_pair *p); /* NULL: none so far */

/* Nothing more comes but what verbs_next() has for it. */
void pair_stop(struct verbs_pair *p);
uint64_t pair_received(const struct verbs_pair *p); /* bytes in all messages that verbs_next() has told of */
/* Adds the last VERBS_SLOTS messages to `out`, whether they have arrived or not: 0 or -ENOMEM. *ret_from: how many
 * bytes were sent before them. */
int pair_sent_last(const struct verbs_pair *p, struct stream_buffer *out, uint64_t *ret_from);

#endif
