/* SPDX-License-Identifier: Apache-2.0 */
/* grpc: the part of gRPC and Protocol Buffers that a client of etcd needs: unary calls with small messages, one at a
 * time, to a port of 127.0.0.1. gRPC has no library for C, so this builds on nghttp2 for HTTP/2. */
#ifndef PAXSHM_BENCH_PEERS_GRPC_H
#define PAXSHM_BENCH_PEERS_GRPC_H

#include "bench/peers/peer.h"

/* An encoded message. A zeroed one is empty. */
struct proto {
	size_t length;
	uint8_t bytes[512];
};

void proto_put_number(struct proto *m, unsigned field, uint64_t value);
void proto_put_bytes(struct proto *m, unsigned field, const void *bytes, size_t length);

/* A field that is absent, or that follows malformed bytes, is 0 or empty. */
uint64_t proto_number(const struct proto *m, unsigned field);
void proto_bytes(const struct proto *m, unsigned field, struct proto *ret);

struct grpc;

/* Loads nghttp2. Returns false, and sets *status, if that is missing. */
bool grpc_load(struct peer_status *status);

struct grpc *grpc_open(unsigned port); /* returns NULL if it cannot connect */
void grpc_close(struct grpc *g);       /* accepts NULL */

/* Returns NULL, or why the call has failed; that text is valid until grpc_close(). */
const char *grpc_call(struct grpc *g, const char *method, const struct proto *request, struct proto *ret_answer);

#endif
