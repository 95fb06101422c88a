/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verbs_pair: queue pairs and their buffers.
 *
 * A message is sent from a slot of its own, small ones too: there it can be read again until VERBS_SLOTS others have
 * been sent. There are no credits: a receiver without buffers stalls the sender (RNR, receiver not ready). The caller
 * detects a long stall with pair_taken().
 */
#include "net/rdma/verbs_internal.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/random.h>

#include "lib/base/base.h"

#define INLINE_BYTES 256u
/* Some 130 ms in all until a failure is reported; real cards have a floor of their own, of up to 4 s. */
#define TIMEOUT 12u /* 4.096 us * 2^12 */
#define RETRIES 6u  /* 7 is for ever in rxe */
#define RNR_FOR_EVER 7u
#define RNR_TIMER 1u /* 10 us */

static uint64_t id_of(const struct verbs_pair *p, uint32_t slot)
{
	return (uint64_t)p->generation << 32 | p->place << 16 | slot;
}

/* ---- its life ---- */

static bool make_queues(struct verbs_pair *p)
{
	struct ibv_qp_init_attr init = {
		.send_cq = p->verbs->sent,
		.recv_cq = p->verbs->received,
		.qp_type = IBV_QPT_RC,
		.sq_sig_all = 1,
		.cap = { .max_send_wr = VERBS_SLOTS,
			 .max_recv_wr = VERBS_SLOTS,
			 .max_send_sge = 1,
			 .max_recv_sge = 1,
			 .max_inline_data = INLINE_BYTES },
	};
	struct ibv_qp_attr attr = { .qp_state = IBV_QPS_INIT,
				    .port_num = p->port.number,
				    .pkey_index = p->port.key_index };

	p->qp = VERBS(ibv_create_qp)(p->verbs->pd, &init);
	if (!p->qp) {
		init.cap.max_inline_data = 0; /* Some devices cannot send inline. */
		p->qp = VERBS(ibv_create_qp)(p->verbs->pd, &init);
	}
	p->inline_max = init.cap.max_inline_data; /* the size that the device granted */
	return p->qp && !VERBS(ibv_modify_qp)(p->qp, &attr,
					      IBV_QP_STATE | IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS);
}

static bool make_slots(struct verbs_pair *p)
{
	void *slots = mmap(NULL, VERBS_PAIR_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (slots == MAP_FAILED)
		return false;
	p->slots = slots;
	p->mr = VERBS(ibv_reg_mr)(p->verbs->pd, slots, VERBS_PAIR_BYTES, IBV_ACCESS_LOCAL_WRITE);
	return p->mr != NULL;
}

static struct verbs_pair *take_place(struct verbs *v)
{
	uint32_t place = 0;
	struct verbs_pair *p;

	while (place < v->n_pairs && v->pairs[place])
		place++;
	p = place < v->n_pairs ? calloc(1, sizeof(*p)) : NULL;
	if (!p)
		return NULL;
	p->verbs = v;
	p->place = place;
	p->generation = ++v->generation;
	v->pairs[place] = p;
	return p;
}

int pair_open(struct verbs_pair **ret, struct verbs *v, const union address *own, uint32_t tag,
	      struct rdma_endpoint *ret_endpoint, const char **ret_why)
{
	struct verbs_port port;
	struct verbs_pair *p;

	if (verbs_port_find(v->device, own, &v->ipoib, &port) < 0) {
		*ret_why = "the RDMA device does not have the address of this link";
		return -EADDRNOTAVAIL;
	}
	p = take_place(v);
	if (!p) {
		*ret_why = "the limit of pinned memory for RDMA is reached";
		return -ENOSPC;
	}
	p->tag = tag;
	p->port = port;
	if (!make_slots(p) || !make_queues(p) || getrandom(&p->psn, sizeof(p->psn), 0) != sizeof(p->psn)) {
		*ret_why = "no memory could be pinned: raise the limit of locked memory (LimitMEMLOCK=, ulimit -l)";
		pair_close(p);
		return -ENOMEM;
	}
	p->psn &= 0xffffff;
	for (uint32_t i = 0; i < VERBS_SLOTS; i++)
		pair_receive(p, i);
	*ret_endpoint = (struct rdma_endpoint){ .pair = p->qp->qp_num,
						.psn = p->psn,
						.lid = port.is_infiniband ? port.is.lid : 0,
						.mtu = (uint8_t)port.is.active_mtu };
	memcpy(ret_endpoint->gid, port.gid.raw, sizeof(ret_endpoint->gid));
	*ret = p;
	return 0;
}

void pair_close(struct verbs_pair *p)
{
	if (!p)
		return;
	if (p->verbs->told == p)
		p->verbs->told = NULL;
	p->verbs->pairs[p->place] = NULL;
	if (p->qp)
		VERBS(ibv_destroy_qp)(p->qp);
	if (p->mr)
		VERBS(ibv_dereg_mr)(p->mr);
	if (p->slots)
		munmap(p->slots, VERBS_PAIR_BYTES);
	free(p);
}

int pair_connect(struct verbs_pair *p, const struct rdma_endpoint *theirs)
{
	struct ibv_qp_attr attr = {
		.qp_state = IBV_QPS_RTR,
		.path_mtu = MIN((enum ibv_mtu)theirs->mtu, p->port.is.active_mtu),
		.dest_qp_num = theirs->pair,
		.rq_psn = theirs->psn,
		.min_rnr_timer = RNR_TIMER,
		.ah_attr = verbs_port_path(&p->port, theirs),
	};
	int rc;

	rc = VERBS(ibv_modify_qp)(p->qp, &attr,
				  IBV_QP_STATE | IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN | IBV_QP_RQ_PSN |
					  IBV_QP_MAX_DEST_RD_ATOMIC | IBV_QP_MIN_RNR_TIMER);
	if (rc)
		return -abs(rc);
	attr = (struct ibv_qp_attr){ .qp_state = IBV_QPS_RTS,
				     .sq_psn = p->psn,
				     .timeout = TIMEOUT,
				     .retry_cnt = RETRIES,
				     .rnr_retry = RNR_FOR_EVER };
	return -abs(VERBS(ibv_modify_qp)(p->qp, &attr,
					 IBV_QP_STATE | IBV_QP_SQ_PSN | IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT |
						 IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC));
}

uint32_t pair_tag(const struct verbs_pair *p)
{
	return p->tag;
}

void pair_failed(struct verbs_pair *p, const char *failure)
{
	if (!p->failure)
		p->failure = failure;
	p->verbs->failed = true;
}

const char *pair_failure(const struct verbs_pair *p)
{
	return p->failure;
}

/* ---- in ---- */

void pair_receive(struct verbs_pair *p, uint32_t slot)
{
	struct ibv_sge where = { .addr = (uintptr_t)(p->slots + (size_t)slot * VERBS_MESSAGE),
				 .length = VERBS_MESSAGE,
				 .lkey = p->mr->lkey };
	struct ibv_recv_wr wr = { .wr_id = id_of(p, slot), .sg_list = &where, .num_sge = 1 }, *bad;

	if (!p->failure && ibv_post_recv(p->qp, &wr, &bad))
		pair_failed(p, "the device accepts no more receive buffers");
}

void pair_stop(struct verbs_pair *p)
{
	struct ibv_qp_attr attr = { .qp_state = IBV_QPS_ERR };

	pair_failed(p, "the queue pair was stopped");
	/* This fails if the device is gone, but then nothing arrives either. */
	(void)VERBS(ibv_modify_qp)(p->qp, &attr, IBV_QP_STATE);
}

uint64_t pair_received(const struct verbs_pair *p)
{
	return p->received;
}

/* ---- out ---- */

struct verbs_pair *verbs_pair_of(const struct verbs *v, uint64_t wr_id)
{
	uint32_t place = wr_id >> 16 & 0xffff;
	struct verbs_pair *p = place < v->n_pairs ? v->pairs[place] : NULL;

	return p && p->generation == wr_id >> 32 ? p : NULL;
}

void verbs_reap(struct verbs *v)
{
	struct ibv_wc found[16];
	int n;

	do {
		n = ibv_poll_cq(v->sent, ARRAY_LEN(found), found);
		for (int i = 0; i < n; i++) {
			struct verbs_pair *p = verbs_pair_of(v, found[i].wr_id);

			if (p && found[i].status == IBV_WC_SUCCESS)
				p->done++;
			else if (p)
				pair_failed(p, VERBS(ibv_wc_status_str)(found[i].status));
		}
	} while (n == ARRAY_LEN(found));
}

static bool send_one(struct verbs_pair *p, const void *bytes, uint32_t len)
{
	uint32_t slot = p->posted % VERBS_SLOTS;
	unsigned char *at = p->slots + (size_t)(VERBS_SLOTS + slot) * VERBS_MESSAGE;
	struct ibv_sge where = { .addr = (uintptr_t)at, .length = len, .lkey = p->mr->lkey };
	struct ibv_send_wr wr = {
		.wr_id = id_of(p, slot),
		.sg_list = &where,
		.num_sge = 1,
		.opcode = IBV_WR_SEND,
		.send_flags = len <= p->inline_max ? IBV_SEND_INLINE : 0,
	};
	struct ibv_send_wr *bad;

	memcpy(at, bytes, len);
	if (ibv_post_send(p->qp, &wr, &bad)) {
		pair_failed(p, "the device accepts no more messages");
		return false;
	}
	p->begin[slot] = p->sent;
	p->posted++;
	p->sent += len;
	return true;
}

size_t pair_send(struct verbs_pair *p, const void *bytes, size_t len)
{
	const char *from = bytes;
	size_t taken = 0;

	if (p->posted - p->done > VERBS_SLOTS / 2)
		verbs_reap(p->verbs);
	while (taken < len && !p->failure) {
		size_t n = MIN(len - taken, VERBS_MESSAGE);

		if (p->posted - p->done == VERBS_SLOTS) {
			/* The queue is armed and then polled again, because earlier completions raise no event. */
			if (!p->verbs->sent_armed)
				p->verbs->sent_armed = ibv_req_notify_cq(p->verbs->sent, 0) == 0;
			verbs_reap(p->verbs);
			if (p->posted - p->done == VERBS_SLOTS)
				break;
		}
		if (!send_one(p, from + taken, (uint32_t)n))
			break;
		taken += n;
	}
	return taken;
}

uint64_t pair_sent(const struct verbs_pair *p)
{
	return p->posted;
}

uint64_t pair_taken(const struct verbs_pair *p)
{
	if (p->done < p->posted)
		verbs_reap(p->verbs);
	return p->done;
}

int pair_sent_last(const struct verbs_pair *p, struct stream_buffer *out, uint64_t *ret_from)
{
	uint64_t first = p->posted > VERBS_SLOTS ? p->posted - VERBS_SLOTS : 0;

	*ret_from = first < p->posted ? p->begin[first % VERBS_SLOTS] : p->sent;
	for (uint64_t i = first; i < p->posted; i++) {
		uint64_t end = i + 1 < p->posted ? p->begin[(i + 1) % VERBS_SLOTS] : p->sent;

		if (!stream_append(out, p->slots + (VERBS_SLOTS + i % VERBS_SLOTS) * VERBS_MESSAGE,
				   end - p->begin[i % VERBS_SLOTS]))
			return -ENOMEM;
	}
	return 0;
}
