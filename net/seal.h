/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal: what keeps a link between two hosts secret and unchanged: TLS 1.3 with a key that all hosts of a cluster
 * have. Bytes in, bytes out: it knows no socket, so whatever carries bytes can carry a sealed link.
 *
 *     frames -> seal_write() -> records -> TCP or verbs -> seal_take(), seal_read() -> frames
 *
 * Both sides prove that they have the key before either hears anything of the other. The key of one connection is
 * derived from that key for this cluster, the host that dials and the host that is dialled: a connection that was led
 * to another host, or is played back to the one that began it, does not come up. Each connection also has a
 * Diffie-Hellman exchange of its own: who gets the key later cannot read what was recorded before.
 *
 * OpenSSL does all cryptography, with the cipher suites and groups that the system's policy permits (tls_policy.h).
 * Its errors end here: seal_reason() explains them.
 *
 * Who may enter: links; the configuration, for the keys. One thread.
 */
#ifndef PAXSHM_NET_SEAL_H
#define PAXSHM_NET_SEAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SEAL_KEYS 2u
#define SEAL_KEY_BYTES 32u
#define SEAL_KEY_NAME 9u                    /* with its NUL */
#define SEAL_READ_MAX 16384u                /* the content of a record (RFC 8446, 5.1) */
#define SEAL_HELLO_MAX (5u + SEAL_READ_MAX) /* the first record, with its header */
#define SEAL_REASON_MAX 384u

/* The hash function of a cipher suite. Each has a pre-shared key of its own. */
enum seal_hash { SEAL_SHA256,
		 SEAL_SHA384,
		 SEAL_HASHES };

/* n 0: none. The first one dials, all are accepted: so a key can be replaced host by host. */
struct seal_keys {
	uint32_t n;
	uint8_t key[SEAL_KEYS][SEAL_KEY_BYTES];
};

/* By what people and hosts tell keys apart: 8 hexadecimal digits that say nothing about the key. Returns `ret`, or
 * NULL if OpenSSL does not work (tls_check.h). */
const char *seal_key_name(const uint8_t key[SEAL_KEY_BYTES], char ret[SEAL_KEY_NAME]);

/* How long the record is with which a dialling side begins: 0: not known yet, more is needed; -EPROTO: these bytes
 * begin none. Pure: this alone looks at what a stranger sent before OpenSSL does. */
int seal_hello_length(const unsigned char *bytes, size_t len);

/* ---- what all links of a host share ---- */

struct stream_buffer;
struct sealer;

/* 0; -EINVAL: no key; -ENOMEM; -ENOTSUP: the system's policy forbids TLS 1.3; -ENOSYS: OpenSSL does not work. `why` explains
 * each error. */
int sealer_open(struct sealer **ret, const struct seal_keys *keys, uint64_t cluster_id, uint16_t self, char why[SEAL_REASON_MAX]);
void sealer_close(struct sealer *sr); /* after all its seals; NULL is fine */

/* ---- one connection ---- */

struct seal;

/* To a host, and from one that is not known yet. NULL: out of memory. `hash` is SEAL_SHA256, unless the previous
 * connection has ended with -EAGAIN; it is ignored if the policy permits no suite with it. */
struct seal *seal_dial(struct sealer *sr, uint16_t host, enum seal_hash hash);
struct seal *seal_answer(struct sealer *sr);
void seal_free(struct seal *s); /* NULL is fine */

/* Takes what was received: the bytes stay the caller's, and must stay as they are until seal_read() has answered 0 or
 * less. */
void seal_take(struct seal *s, const unsigned char *bytes, size_t len);
/* What the other side wrote: its length, up to `cap`; 0: nothing more for now; -EPROTO: the handshake failed, or a record
 * was changed; -EAGAIN: the hosts have only suites of the other hash in common, and need a new connection; -ENOMEM.
 * What must be sent for that is added to `out`, after an error, too.
 * The handshake goes on in here: a dialling side calls it once before it has received anything. */
int seal_read(struct seal *s, void *ret, size_t cap, struct stream_buffer *out);
/* Both sides have proved that they have the key: from now on there may be something to read and to write. */
bool seal_is_up(const struct seal *s);
/* Adds the records with these bytes to `out`: 0, or -ENOMEM: the connection is of no use then. */
int seal_write(struct seal *s, const void *bytes, size_t len, struct stream_buffer *out);

uint16_t seal_peer(const struct seal *s);      /* the host at the other end; 0: it has not proved anything yet */
bool seal_was_answered(const struct seal *s);  /* the other side speaks TLS */
const char *seal_reason(const struct seal *s); /* after an error: what happened and what to do */

/* What a side that takes sealed links only answers to a plain one, so that both logs can say what is wrong. */
#define SEAL_WANTED_BYTES 7u
extern const unsigned char seal_wanted[SEAL_WANTED_BYTES];

#endif
