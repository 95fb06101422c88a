/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_identity: what the dialling side of an encrypted link says in the clear: which cluster, who dials whom, and by
 * what key. The key of the connection is derived from these bytes, so what they say is proven by the handshake.
 *
 * Used by: tls.
 */
#ifndef PAXSHM_NET_TLS_TLS_IDENTITY_H
#define PAXSHM_NET_TLS_TLS_IDENTITY_H

#include "net/tls/tls.h"

#define TLS_IDENTITY_SIZE 24u

struct tls_identity {
	uint64_t cluster_id;
	uint16_t dials, dialled; /* host ids */
	uint32_t key;            /* the key's number: tls_key_number() */
	enum tls_hash hash;
};

/* The number that tls_key_name() shows. Returns 0, or -ENOSYS if OpenSSL fails. */
int tls_key_number(const uint8_t key[TLS_KEY_BYTES], uint32_t *ret);

void tls_identity_put(const struct tls_identity *i, unsigned char ret[TLS_IDENTITY_SIZE]);
/* Decodes an identity. Returns 0, or -EPROTO if the bytes are none. */
int tls_identity_get(const unsigned char *bytes, size_t len, struct tls_identity *ret);

/* The key of one connection. Returns 0, or -ENOSYS if OpenSSL fails. */
int tls_identity_key(const struct tls_identity *i, const uint8_t key[TLS_KEY_BYTES], uint8_t ret[TLS_KEY_BYTES]);

#endif
