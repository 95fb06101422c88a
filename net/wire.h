/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wire: frames between hosts, bytes <-> structures. Bounds-checked and versioned; a frame that does
 * not fit is refused whole. docs/protocol.md shows every field.
 *
 * Frame: length u32 (of all that follows), version u8, type u8, then the body. Little-endian.
 *
 * Pure. Used by: links, the agent, tests, the fuzzer. Knows no locks: what the agents say to each
 * other beside Paxos is opaque bytes here.
 */
#ifndef PAXSHM_NET_WIRE_H
#define PAXSHM_NET_WIRE_H

#include "net/paxos/paxos.h"

#define WIRE_VERSION 3u
#define WIRE_VERSION_OLDEST 3u /* spoken with */
#define WIRE_LEVEL_SHIFT 5u    /* in the version of a hello: wire_hello.level */
#define WIRE_LEVEL_MAX 7u
#define WIRE_MAGIC 0x50585348u
#define WIRE_HEADER 6u
#define WIRE_FRAME_MAX (512u * 1024) /* header included; holds a full promise: window * (value_max + 32) */
#define WIRE_HELLO_SIZE 47u          /* header included */
#define WIRE_ENDPOINT_SIZE (WIRE_HEADER + 3u * 4 + 2 + 1 + 16)
#define WIRE_SETTINGS_MAX (WIRE_HEADER + 1u + 2u * PAXOS_VOTERS_MAX + 3u * 4 + 2u * 8 + 4 + 2)

enum wire_type { WIRE_HELLO = 1, WIRE_PAXOS, WIRE_AGENT, WIRE_SETTINGS, WIRE_ENDPOINT };

/* The first frame each way. Whoever disagrees with what it says closes the connection. */
/* in a hello that refuses: the sender is linked to another machine with the receiver's id */
#define WIRE_NONCE_ID_IN_USE 0u

struct wire_hello {
	uint64_t cluster_id; /* hash of the cluster's name */
	uint64_t history;    /* of the tables; 0: none yet. Two different ones never talk */
	/* hash of voter list, agreed capacities and lease settings: configurations that differ are found here */
	uint64_t voters_id;
	uint16_t from;  /* host id of the sender */
	uint16_t to;    /* host id of who is meant; 0 in an answer: the sender refuses the connection */
	bool votes;     /* the sender is a voter with its memory */
	uint64_t nonce; /* the sender's memory */
	/* What the sender's cluster uses (shm/state/level.h). Agents that do not know it take this for another version,
	 * and refuse the connection: they could not read the log. */
	uint8_t level;
};

/* What voters_id is the hash of, told when it differs: behind the hello that refuses a connection, and back. An agent
 * that does not know this frame has closed the connection before it reads it. */
struct cluster_settings {
	uint8_t n_voters;
	uint16_t voters[PAXOS_VOTERS_MAX]; /* in rising order */
	uint32_t rows, cells, waits;
	uint64_t leader_lease_ns, host_lease_ns;
	uint32_t drift_ppm;
	uint8_t agreed; /* voters of that list that have the same, as far as the sender has heard; itself included */
	bool serves;    /* programs of the sender could be given locks under these settings */
};

/* For a link that could go by RDMA: where to send to. Said on an encrypted link that is up, by the side that dialled
 * it, and answered. */
struct rdma_endpoint {
	uint32_t pair, psn; /* number of the queue pair, and of its first packet; pair 0, in an answer: no */
	uint32_t answers;   /* the pair of the endpoint that this one answers; 0: none */
	uint16_t lid;       /* InfiniBand */
	uint8_t mtu;        /* as verbs write it: 1 (256 bytes) to 5 (4096) */
	uint8_t gid[16];
};

/* One frame off the front of a stream: its whole length once `len` bytes tell it; 0: more is needed;
 * -EMSGSIZE: too long or shorter than its header; -EPROTO: a version we do not speak. */
int wire_frame_length(const void *bytes, size_t len);

enum wire_type wire_type_of(const void *frame); /* of a whole frame; unknown types come as they are */

/* Each encodes a whole frame and answers its length, or -EMSGSIZE: more than `cap` or WIRE_FRAME_MAX.
 * A Paxos message carries one entry (ACCEPT, LEARN), up to a window of them (PROMISE) or none. */
int wire_put_hello(void *buf, size_t cap, const struct wire_hello *hello);
int wire_put_settings(void *buf, size_t cap, const struct cluster_settings *settings);
int wire_put_endpoint(void *buf, size_t cap, const struct rdma_endpoint *endpoint);
int wire_put_paxos(void *buf, size_t cap, const struct paxos_message *message);
int wire_put_agent(void *buf, size_t cap, const void *bytes, size_t len);

/* Each decodes a whole frame of that type: 0, or -EPROTO (also for magic, trailing bytes, counts and
 * lengths out of range) with *ret undefined. Entry and agent bytes point into the frame. */
int wire_get_hello(const void *frame, size_t len, struct wire_hello *ret);
int wire_get_settings(const void *frame, size_t len, struct cluster_settings *ret);
int wire_get_endpoint(const void *frame, size_t len, struct rdma_endpoint *ret);
int wire_get_paxos(const void *frame, size_t len, struct paxos_message *ret,
		   struct paxos_entry entries[PAXOS_WINDOW_MAX], uint32_t value_max);
int wire_get_agent(const void *frame, size_t len, const unsigned char **ret_bytes, size_t *ret_len);

#endif
