/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs_internal: what the files behind verbs.h share. Nobody else includes this, but the tests, which
 * bring a library of their own.
 */
#ifndef PAXSHM_NET_RDMA_VERBS_INTERNAL_H
#define PAXSHM_NET_RDMA_VERBS_INTERNAL_H

#include <infiniband/verbs.h>

#include "lib/base/optional.h"
#include "net/rdma/ipoib.h"
#include "net/rdma/verbs.h"

extern struct optional libibverbs; /* loaded when the first device is opened */
/* Only tests set this. It returns their replacement for the function of that name. */
extern void *(*verbs_mock)(const char *name);

#define VERBS_MOCK_OR(name, real) (verbs_mock ? (__typeof__(name) *)verbs_mock(#name) : (real))
/* Yields a function of libibverbs. Posting and polling are inline functions of its header. */
#define VERBS(name) VERBS_MOCK_OR(name, OPTIONAL_FUNCTION(libibverbs, name))

struct verbs {
	struct ibv_context *device;
	struct ipoib ipoib;
	struct ibv_pd *pd;
	struct ibv_comp_channel *channel;
	struct ibv_cq *received, *sent;
	bool armed, sent_armed, failed, gone;
	bool rings;              /* the channel has an unread event for `received` */
	struct ibv_wc found[16]; /* completions polled from `received`; those before `next` are handled */
	int n_found, next;
	struct verbs_pair **pairs; /* by their place */
	unsigned n_pairs;
	uint32_t generation;
	struct verbs_pair *told; /* the pair and slot of the message that verbs_next() returned last */
	uint32_t told_slot;
};

struct verbs_port {
	struct ibv_port_attr is;
	union ibv_gid gid;
	uint8_t number, gid_index;
	bool is_infiniband;
	struct ipoib ipoib; /* only if is_infiniband */
	uint16_t key_index; /* of its partition */
};

struct verbs_pair {
	struct verbs *verbs;
	struct ibv_qp *qp;
	struct ibv_mr *mr;
	unsigned char *slots; /* VERBS_SLOTS to receive into, then as many to send from */
	uint32_t tag, place, generation;
	uint32_t psn, inline_max;
	struct verbs_port port;
	const char *failure;
	uint64_t received;
	uint64_t posted, done;       /* messages sent; and taken by the other side's device */
	uint64_t begin[VERBS_SLOTS]; /* stream position of the first byte of the message in each slot */
	uint64_t sent;               /* stream position of the next message */
};

/* The port of this device that has the address. 0 or -EADDRNOTAVAIL. *known: zeroed, or what earlier calls found
 * out. */
int verbs_port_find(struct ibv_context *device, const union address *own, struct ipoib *known, struct verbs_port *ret);
struct ibv_ah_attr verbs_port_path(const struct verbs_port *p, const struct rdma_endpoint *to);
/* Returns the pair that a completion belongs to, or NULL if that pair has been closed. */
struct verbs_pair *verbs_pair_of(const struct verbs *v, uint64_t wr_id);
/* Polls the send completions, and counts them for their pairs. */
void verbs_reap(struct verbs *v);
void pair_failed(struct verbs_pair *p, const char *failure);
/* Posts the slot as a receive buffer. */
void pair_receive(struct verbs_pair *p, uint32_t slot);

#endif
