/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal_cipher: see seal_cipher.h. GCM encrypts the blocks "nonce, 1", "nonce, 2" and so on: the first for the tag, the
 * others as the key stream. OpenSSL's mode asks for them by two functions, which answer from `ahead` where they can.
 */
#include "seal_cipher.h"

#include <arpa/inet.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/modes.h>

#include "../lib/base.h"

#define BLOCK ((size_t)16)
#define AHEAD 16u   /* blocks: 240 bytes of text, more than the frames of an acquire have */
#define AT_ONCE 64u /* blocks of a longer text */

typedef uint32_t words __attribute__((vector_size(BLOCK)));

struct seal_cipher {
	EVP_CIPHER_CTX *aes; /* of single blocks */
	GCM128_CONTEXT *mode;
	bool prepared;
	uint8_t nonce[CIPHER_NONCE_BYTES];
	unsigned char ahead[AHEAD][BLOCK]; /* while prepared: the blocks 1 to AHEAD of that nonce, encrypted */
};

/* ---- the key stream ---- */

static void encrypt_blocks(const struct seal_cipher *c, const unsigned char *blocks, unsigned char *ret, size_t n)
{
	int len = 0, ok = EVP_EncryptUpdate(c->aes, ret, &len, blocks, (int)(n * BLOCK));

	ASSERT(ok && (size_t)len == n * BLOCK); /* it allocates nothing */
}

static void make_stream(const struct seal_cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES], uint32_t first, size_t n, unsigned char *ret)
{
	words block = { 0 };

	memcpy(&block, nonce, CIPHER_NONCE_BYTES);
	for (size_t i = 0; i < n; i++) {
		block[3] = htonl(first + (uint32_t)i);
		memcpy(ret + i * BLOCK, &block, BLOCK);
	}
	encrypt_blocks(c, ret, ret, n);
}

static uint32_t counter_of(const unsigned char block[BLOCK])
{
	uint32_t counter;

	memcpy(&counter, block + CIPHER_NONCE_BYTES, sizeof(counter));
	return ntohl(counter);
}

/* How many blocks lie in `ahead`, from the one with this nonce and counter on. */
static size_t count_ahead(const struct seal_cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES], uint32_t counter)
{
	if (!c->prepared || counter < 1 || counter > AHEAD || memcmp(nonce, c->nonce, sizeof(c->nonce)) != 0)
		return 0;
	return AHEAD - counter + 1;
}

static void add_stream(const unsigned char *in, const unsigned char *stream, size_t n, unsigned char *ret)
{
	for (size_t at = 0; at < n * BLOCK; at += BLOCK) {
		words text, key;

		memcpy(&text, in + at, BLOCK);
		memcpy(&key, stream + at, BLOCK);
		text ^= key;
		memcpy(ret + at, &text, BLOCK);
	}
}

/* ---- what OpenSSL's mode asks for ---- */

static void one_block(const unsigned char block[BLOCK], unsigned char ret[BLOCK], const void *cipher)
{
	const struct seal_cipher *c = cipher;
	uint32_t counter = counter_of(block);

	if (count_ahead(c, block, counter))
		memcpy(ret, c->ahead[counter - 1], BLOCK);
	else
		encrypt_blocks(c, block, ret, 1);
}

static void count_blocks(const unsigned char *in, unsigned char *ret, size_t n, const void *cipher, const unsigned char first[BLOCK])
{
	const struct seal_cipher *c = cipher;
	uint32_t counter = counter_of(first);
	size_t done = MIN(n, count_ahead(c, first, counter));

	if (done)
		add_stream(in, c->ahead[counter - 1], done, ret);
	for (; done < n; done += AT_ONCE) {
		unsigned char stream[AT_ONCE * BLOCK];
		size_t now = MIN(n - done, AT_ONCE);

		make_stream(c, first, counter + (uint32_t)done, now, stream);
		add_stream(in + done * BLOCK, stream, now, ret + done * BLOCK);
	}
}

/* ---- a key ---- */

struct seal_cipher *seal_cipher_new(const uint8_t key[CIPHER_KEY_BYTES])
{
	struct seal_cipher *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->aes = EVP_CIPHER_CTX_new();
	if (c->aes && EVP_EncryptInit_ex(c->aes, EVP_aes_128_ecb(), NULL, key, NULL))
		c->mode = CRYPTO_gcm128_new(c, one_block);
	if (c->mode)
		return c;
	seal_cipher_free(c);
	return NULL;
}

void seal_cipher_free(struct seal_cipher *c)
{
	if (!c)
		return;
	CRYPTO_gcm128_release(c->mode);
	EVP_CIPHER_CTX_free(c->aes);
	OPENSSL_cleanse(c, sizeof(*c));
	free(c);
}

/* ---- a message ---- */

void seal_cipher_prepare(struct seal_cipher *c, const uint8_t nonce[CIPHER_NONCE_BYTES])
{
	memcpy(c->nonce, nonce, sizeof(c->nonce));
	make_stream(c, nonce, 1, AHEAD, (unsigned char *)c->ahead);
	c->prepared = true;
	CRYPTO_gcm128_setiv(c->mode, nonce, CIPHER_NONCE_BYTES);
}

bool seal_cipher_is_prepared(const struct seal_cipher *c)
{
	return c->prepared;
}

void seal_cipher_encrypt(struct seal_cipher *c, unsigned char *message, size_t header_len, size_t len)
{
	unsigned char *text = message + header_len;
	bool too_long;

	ASSERT(c->prepared);
	too_long = CRYPTO_gcm128_aad(c->mode, message, header_len) || CRYPTO_gcm128_encrypt_ctr32(c->mode, text, text, len, count_blocks);
	ASSERT(!too_long); /* 64 GiB */
	CRYPTO_gcm128_tag(c->mode, text + len, CIPHER_TAG_BYTES);
	c->prepared = false;
}

bool seal_cipher_decrypt(struct seal_cipher *c, const unsigned char *message, size_t header_len, size_t len, unsigned char *ret)
{
	const unsigned char *text = message + header_len;
	bool wrong;

	ASSERT(c->prepared);
	wrong = CRYPTO_gcm128_aad(c->mode, message, header_len) || CRYPTO_gcm128_decrypt_ctr32(c->mode, text, ret, len, count_blocks) ||
		CRYPTO_gcm128_finish(c->mode, text + len, CIPHER_TAG_BYTES);
	c->prepared = false;
	return !wrong;
}
