/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal_record: the records of a sealed link behind its handshake: those of TLS 1.3 (RFC 8446, 5), for one direction of
 * one connection. OpenSSL agrees on the secret, encrypts and verifies; its own SSL_write() and SSL_read() do the same,
 * but take several times as long for a frame of 200 bytes.
 *
 *     header 5 | encrypted: content, its kind 1 | tag 16
 *
 * Invariants: each record has a number of its own, which is part of its nonce; with the next key they begin again at 0.
 * Nothing of a record is handed out before its tag was verified.
 *
 * Who may enter: seal.
 */
#ifndef PAXSHM_NET_SEAL_RECORD_H
#define PAXSHM_NET_SEAL_RECORD_H

#include "seal_cipher.h"

#define SEAL_SECRET_BYTES 32u
#define RECORD_HEADER 5u
#define RECORD_CONTENT_MAX 16384u

enum record_kind { RECORD_CHANGE = 0x14,
		   RECORD_ALERT = 0x15,
		   RECORD_HANDSHAKE = 0x16,
		   RECORD_DATA = 0x17 };

struct stream_buffer;

struct seal_direction {
	struct seal_cipher *cipher; /* NULL: not begun, or there was no memory for the next key */
	bool seals;
	uint8_t secret[SEAL_SECRET_BYTES], iv[CIPHER_NONCE_BYTES];
	uint64_t number; /* of the next record */
};

/* With a secret that OpenSSL agreed on, to seal or to open records. False: out of memory. */
bool seal_direction_begin(struct seal_direction *d, const uint8_t secret[SEAL_SECRET_BYTES], bool seals);
void seal_direction_end(struct seal_direction *d); /* zeroed is fine */

/* Does what can be done for the next record before it is there. */
void seal_direction_prepare(struct seal_direction *d);

/* Adds one record to `out`. False: out of memory. */
bool seal_record_put(struct seal_direction *d, enum record_kind kind, const void *content, size_t len, struct stream_buffer *out);
/* How long the record is that begins here; 0: fewer than RECORD_HEADER bytes do not tell; -EPROTO: none can follow a
 * handshake. */
int seal_record_length(const void *record, size_t len);
/* The content of a whole record: its length; -EPROTO: nobody with the secret sent it as the next one. `ret` has room for
 * SEAL_READ_MAX bytes. */
int seal_record_get(struct seal_direction *d, const unsigned char *record, size_t len, unsigned char *ret, enum record_kind *ret_kind);

/* From the next record on another key counts. The side that seals says so in the last record of the old one. */
bool seal_record_put_next_key(struct seal_direction *d, struct stream_buffer *out); /* false: out of memory */
/* 0; -EPROTO: this content of a RECORD_HANDSHAKE does not say so. */
int seal_record_get_next_key(struct seal_direction *d, const unsigned char *content, size_t len);

#endif
