/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal_cipher: AES-128-GCM (NIST SP 800-38D) for messages that somebody waits for. What depends on the nonce alone is
 * done before the message is there: all of AES, for a short one. Then an exclusive or and GHASH are left.
 *
 * OpenSSL has the mode (CRYPTO_gcm128) and the block cipher; this only has the second run ahead of the first.
 *
 * Invariant: a nonce serves one message. Each seal_cipher_encrypt() and _decrypt() needs a _prepare() of its own.
 *
 * Who may enter: seal_record.
 */
#ifndef PAXSHM_NET_SEAL_CIPHER_H
#define PAXSHM_NET_SEAL_CIPHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CIPHER_KEY_BYTES 16u
#define CIPHER_NONCE_BYTES 12u
#define CIPHER_TAG_BYTES 16u

struct seal_cipher;

struct seal_cipher *seal_cipher_new(const uint8_t key[CIPHER_KEY_BYTES]); /* NULL: out of memory */
void seal_cipher_free(struct seal_cipher *c);                             /* NULL is fine */

void seal_cipher_prepare(struct seal_cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES]);
bool seal_cipher_is_prepared(const struct seal_cipher *c);

/* A message is a header, which is verified and not encrypted, a text of `len` bytes behind it, and the tag. */

/* In place; writes the tag. */
void seal_cipher_encrypt(struct seal_cipher *c, unsigned char *message, size_t header_len, size_t len);
/* The text into `ret`. False: the tag is wrong, and nothing in `ret` may be used. */
bool seal_cipher_decrypt(struct seal_cipher *c, const unsigned char *message, size_t header_len, size_t len, unsigned char *ret);

#endif
