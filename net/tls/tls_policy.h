/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_policy: the TLS 1.3 cipher suites and key exchange groups that the system's OpenSSL configuration permits, in the
 * order that links offer them. paxshm adds none and removes no group.
 *
 * A pre-shared key belongs to one hash function, and OpenSSL offers one such key in a handshake. A dialling host
 * therefore starts with the key for SHA-256, if it may use such a suite, and lists those suites first.
 *
 * The groups keep their order, unless it begins with P-384 or P-521. With OpenSSL 3.0 a handshake then takes ten times
 * as long, and the suites with SHA-256 have a strength of 128 bits anyway. So where the policy permits such a suite,
 * and X25519 or P-256, that group comes first.
 *
 * Used by: tls.
 */
#ifndef PAXSHM_NET_TLS_TLS_POLICY_H
#define PAXSHM_NET_TLS_TLS_POLICY_H

#include <openssl/ssl.h>

#include "net/tls/tls.h"

#define TLS_SUITES_TEXT 192u

struct tls_policy {
	const SSL_CIPHER *first[TLS_HASHES]; /* the first permitted suite of each hash; NULL: none */
	char suites[TLS_SUITES_TEXT];        /* all of them, as OpenSSL writes such a list */
};

/* Reads the policy of a new context without callbacks, and restricts the context to TLS 1.3 with those suites and
 * forward secrecy. Returns 0; -ENOTSUP: the policy permits no suite; -ENOSYS: OpenSSL failed, and its error queue says
 * why. */
int tls_policy_apply(SSL_CTX *context, struct tls_policy *ret);

/* Returns the suite's hash, or TLS_HASHES for a suite that links cannot use. */
enum tls_hash tls_policy_hash(const SSL_CIPHER *suite);

#endif
