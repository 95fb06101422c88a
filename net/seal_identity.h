/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal_identity: what the dialling side of a sealed link says in the clear: which cluster, who dials whom, and by what
 * key. The key of the connection is derived from these bytes, so what they say is proven by the handshake.
 *
 * Who may enter: seal.
 */
#ifndef PAXSHM_NET_SEAL_IDENTITY_H
#define PAXSHM_NET_SEAL_IDENTITY_H

#include "seal.h"

#define SEAL_IDENTITY_SIZE 24u

struct seal_identity {
	uint64_t cluster_id;
	uint16_t dials, dialled; /* host ids */
	uint32_t key;            /* its name */
	enum seal_hash hash;
};

/* The number that seal_key_name() shows. Returns 0, or -ENOSYS if OpenSSL fails. */
int seal_key_number(const uint8_t key[SEAL_KEY_BYTES], uint32_t *ret);

void seal_identity_put(const struct seal_identity *i, unsigned char ret[SEAL_IDENTITY_SIZE]);
/* 0; -EPROTO: these are other bytes. */
int seal_identity_get(const unsigned char *bytes, size_t len, struct seal_identity *ret);

/* The key of one connection. Returns 0, or -ENOSYS if OpenSSL fails. */
int seal_identity_key(const struct seal_identity *i, const uint8_t key[SEAL_KEY_BYTES], uint8_t ret[SEAL_KEY_BYTES]);

#endif
