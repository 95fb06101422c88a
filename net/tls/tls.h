/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls: encrypts and authenticates a link between two hosts, by TLS 1.3 with a key that all hosts of a cluster have.
 * Bytes in, bytes out: it knows no socket, so whatever carries bytes can carry an encrypted link.
 *
 *     frames -> tls_write() -> records -> TCP or verbs -> tls_take(), tls_read() -> frames
 *
 * Both sides prove that they have the key before either hears anything of the other. The key of one connection is
 * derived from that key for this cluster, the host that dials and the host that is dialled: a connection that was led
 * to another host, or is played back to the one that began it, does not come up. Each connection also has a
 * Diffie-Hellman exchange of its own: an attacker who gets the key later cannot read what was recorded before.
 *
 * OpenSSL does all cryptography, with the cipher suites and groups that the system's policy permits (tls_policy.h).
 * Its errors end here: tls_reason() explains them.
 *
 * Used by: links; the configuration, for the keys. One thread.
 */
#ifndef PAXSHM_NET_TLS_TLS_H
#define PAXSHM_NET_TLS_TLS_H

#include <stddef.h>
#include <stdint.h>

#define TLS_KEYS 2u
#define TLS_KEY_BYTES 32u
#define TLS_KEY_NAME 9u                   /* with its NUL */
#define TLS_READ_MAX 16384u               /* the content of a record (RFC 8446, 5.1) */
#define TLS_HELLO_MAX (5u + TLS_READ_MAX) /* the first record, with its header */
#define TLS_REASON_MAX 384u

/* The hash function of a cipher suite. Each has a pre-shared key of its own. */
enum tls_hash { TLS_SHA256, TLS_SHA384, TLS_HASHES };

/*
 * The cluster's keys; n is 0 if there are none. A host dials with the first key and accepts all, so a key can be
 * replaced host by host.
 */
struct tls_keys {
	uint32_t n;
	uint8_t key[TLS_KEYS][TLS_KEY_BYTES];
};

/*
 * Writes the name of a key: 8 hexadecimal digits that identify it without revealing it. Returns `ret`, or NULL if
 * OpenSSL does not work (tls_check.h).
 */
const char *tls_key_name(const uint8_t key[TLS_KEY_BYTES], char ret[TLS_KEY_NAME]);

/*
 * Returns the length of the first TLS record of a dialling host, 0 if more bytes are needed, or -EPROTO if these bytes
 * begin no such record. Pure.
 */
int tls_hello_length(const unsigned char *bytes, size_t len);

/*
 * Finds the cluster that this first record names, and returns false if it names none. The claim is not authenticated
 * yet. Pure.
 */
bool tls_hello_cluster(const unsigned char *record, size_t len, uint64_t *ret_cluster_id);

/* ---- what all links of a host share ---- */

struct stream_buffer;
struct tls_context;

/* 0; -EINVAL: no key; -ENOMEM; -ENOTSUP: the system's policy forbids TLS 1.3; -ENOSYS: OpenSSL does not work. `why`
 * explains each error. */
int tls_context_open(struct tls_context **ret, const struct tls_keys *keys, uint64_t cluster_id, uint16_t self,
		     char why[TLS_REASON_MAX]);
void tls_context_close(struct tls_context *sr); /* after all its connections; NULL is fine */

/* ---- one connection ---- */

struct tls_connection;

/*
 * These create the dialling and the accepting side of a connection, or return NULL if memory is short. `hash` is
 * TLS_SHA256, unless the previous connection has ended with -EAGAIN; it is ignored if the policy permits no suite with
 * it.
 */
struct tls_connection *tls_dial(struct tls_context *sr, uint16_t host, enum tls_hash hash);
struct tls_connection *tls_accept(struct tls_context *sr);
void tls_destroy(struct tls_connection *s); /* NULL is fine */

/* Takes what was received: the bytes stay the caller's, and must stay as they are until tls_read() has answered 0 or
 * less. */
void tls_take(struct tls_connection *s, const unsigned char *bytes, size_t len);
/*
 * Decrypts received bytes into `ret`. Returns their number, at most `cap`, or 0 if there are none for now. Errors:
 * -EPROTO if the handshake failed or a record was altered; -EAGAIN if the hosts share only suites of the other hash,
 * and need a new connection; -ENOMEM.
 *
 * It also advances the handshake, so a dialling side calls it once before it has received anything. Bytes that must be
 * sent are appended to `out`, even after an error.
 */
int tls_read(struct tls_connection *s, void *ret, size_t cap, struct stream_buffer *out);
/* Both sides have proved that they have the key: from now on there may be something to read and to write. */
bool tls_is_up(const struct tls_connection *s);
/* Adds the records with these bytes to `out`: 0, or -ENOMEM: the connection is of no use then. */
int tls_write(struct tls_connection *s, const void *bytes, size_t len, struct stream_buffer *out);

/*
 * Returns true if the peer's first message is signed with the cluster's key. That is no proof yet, because it may be a
 * replay.
 */
bool tls_has_shown_key(const struct tls_connection *s);

uint16_t tls_peer(const struct tls_connection *s); /* the host at the other end; 0: it has not proved anything yet */
bool tls_was_answered(const struct tls_connection *s);  /* the other side speaks TLS */
const char *tls_reason(const struct tls_connection *s); /* after an error: what happened and what to do */

/* A host that requires TLS answers a plain connection with this alert, so that both hosts can log the cause. */
#define TLS_ALERT_BYTES 7u
extern const unsigned char tls_required_alert[TLS_ALERT_BYTES];

#endif
