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
 * OpenSSL does the work: all of the handshake, and the encryption of the records behind it (seal_record.h). Its words
 * end here: seal_reason() says in ours what went wrong.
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
#define SEAL_KEY_NAME 9u     /* with its NUL */
#define SEAL_HELLO_MAX 1024u /* the first record of a dialling side is never longer */
#define SEAL_READ_MAX 16385u /* a record holds no more */

/* n 0: none. The first one dials, all are accepted: so a key can be replaced host by host. */
struct seal_keys {
	uint32_t n;
	uint8_t key[SEAL_KEYS][SEAL_KEY_BYTES];
};

/* By what people and hosts tell keys apart: 8 hexadecimal digits that say nothing about the key. Answers `ret`. */
const char *seal_key_name(const uint8_t key[SEAL_KEY_BYTES], char ret[SEAL_KEY_NAME]);

/* How long the record is with which a dialling side begins: 0: not known yet, more is needed; -EPROTO: these bytes
 * begin none. Pure: this alone looks at what a stranger sent before OpenSSL does. */
int seal_hello_length(const unsigned char *bytes, size_t len);

/* ---- what all links of a host share ---- */

struct stream_buffer;
struct sealer;

/* 0; -EINVAL: no key; -ENOMEM; -ENOSYS: this OpenSSL cannot do TLS 1.3. */
int sealer_open(struct sealer **ret, const struct seal_keys *keys, uint64_t cluster_id, uint16_t self);
void sealer_close(struct sealer *sr); /* after all its seals; NULL is fine */

/* ---- one connection ---- */

struct seal;

/* To a host, and from one that is not known yet. NULL: out of memory. Each has 3 KiB once it is
 * up, 20 before, and up to 32 more while a record is incomplete. */
struct seal *seal_dial(struct sealer *sr, uint16_t host);
struct seal *seal_answer(struct sealer *sr);
void seal_free(struct seal *s); /* NULL is fine */

/* Takes what was received: the bytes stay the caller's, and must stay as they are until seal_read() has answered 0 or
 * less. */
void seal_take(struct seal *s, const unsigned char *bytes, size_t len);
/* What the other side wrote: its length, up to `cap`, which is SEAL_READ_MAX or more once the seal is up; 0: nothing more for now; -EPROTO: it is no host with our key, or a
 * record was changed, and seal_reason() says so; -ENOMEM. What must be sent for that is added to `out`, after an error, too.
 * The handshake goes on in here: a dialling side calls it once before it has received anything. */
int seal_read(struct seal *s, void *ret, size_t cap, struct stream_buffer *out);
/* Both sides have proved that they have the key: from now on there may be something to read and to write. */
bool seal_is_up(const struct seal *s);
/* Adds the records with these bytes to `out`: 0, or -ENOMEM: the connection is of no use then. */
int seal_write(struct seal *s, const void *bytes, size_t len, struct stream_buffer *out);

/* While nobody waits: what comes and goes next is quicker then. */
void seal_prepare(struct seal *s);

uint16_t seal_peer(const struct seal *s);      /* the host at the other end; 0: it has not proved anything yet */
bool seal_was_answered(const struct seal *s);  /* the other side speaks TLS */
const char *seal_reason(const struct seal *s); /* after -EPROTO: what happened and what to do */

/* What a side that takes sealed links only answers to a plain one, so that both logs can say what is wrong. */
#define SEAL_WANTED_BYTES 7u
extern const unsigned char seal_wanted[SEAL_WANTED_BYTES];

#endif
