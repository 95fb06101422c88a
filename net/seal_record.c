/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal_record: see seal_record.h. AES-128-GCM with SHA-256 is all that seal.c offers and accepts.
 */
#include "seal_record.h"

#include <endian.h>
#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "../lib/base.h"
#include "stream.h"

#define TAG CIPHER_TAG_BYTES
#define INNER_MAX (RECORD_CONTENT_MAX + 1) /* content, its kind, and zeros */

/* KeyUpdate, without a wish that the other side does the same: each side counts its own records. */
static const unsigned char key_update[] = { 24, 0, 0, 1, 0 };

/* HKDF-Expand-Label (RFC 8446, 7.1) without a context, for one block. */
static bool derive(const uint8_t secret[SEAL_SECRET_BYTES], const char *label, uint8_t *ret, uint8_t len)
{
	unsigned char info[32], block[SEAL_SECRET_BYTES];
	int n = snprintf((char *)info + 3, sizeof(info) - 3, "tls13 %s", label);

	info[0] = 0;
	info[1] = len;
	info[2] = (unsigned char)n;
	info[3 + n] = 0; /* no context */
	info[4 + n] = 1; /* the first block */
	if (!HMAC(EVP_sha256(), secret, SEAL_SECRET_BYTES, info, 5 + (size_t)n, block, NULL))
		return false;
	memcpy(ret, block, len);
	OPENSSL_cleanse(block, sizeof(block));
	return true;
}

static bool use_secret(struct seal_direction *d)
{
	uint8_t key[CIPHER_KEY_BYTES];
	bool derived = derive(d->secret, "key", key, sizeof(key)) && derive(d->secret, "iv", d->iv, sizeof(d->iv));

	seal_cipher_free(d->cipher);
	d->cipher = derived ? seal_cipher_new(key) : NULL;
	d->number = 0;
	OPENSSL_cleanse(key, sizeof(key));
	return d->cipher != NULL;
}

bool seal_direction_begin(struct seal_direction *d, const uint8_t secret[SEAL_SECRET_BYTES], bool seals)
{
	ASSERT(!d->cipher);
	d->seals = seals;
	memcpy(d->secret, secret, sizeof(d->secret));
	return use_secret(d);
}

void seal_direction_end(struct seal_direction *d)
{
	seal_cipher_free(d->cipher);
	OPENSSL_cleanse(d, sizeof(*d));
}

static bool next_key(struct seal_direction *d)
{
	return derive(d->secret, "traffic upd", d->secret, sizeof(d->secret)) && use_secret(d);
}

void seal_direction_prepare(struct seal_direction *d)
{
	enum { HIGH = CIPHER_NONCE_BYTES - sizeof(d->number) };
	uint8_t nonce[CIPHER_NONCE_BYTES];
	uint64_t low;

	if (!d->cipher || seal_cipher_is_prepared(d->cipher))
		return;
	memcpy(&low, d->iv + HIGH, sizeof(low));
	low ^= htobe64(d->number);
	memcpy(nonce, d->iv, HIGH);
	memcpy(nonce + HIGH, &low, sizeof(low));
	seal_cipher_prepare(d->cipher, nonce);
}

/* The nonce is new for each record. */
static struct seal_cipher *next_record(struct seal_direction *d)
{
	seal_direction_prepare(d);
	d->number++;
	return d->cipher;
}

/* ---- out ---- */

bool seal_record_put(struct seal_direction *d, enum record_kind kind, const void *content, size_t len, struct stream_buffer *out)
{
	size_t inner = len + 1;
	unsigned char *header = d->cipher ? stream_extend(out, RECORD_HEADER + inner + TAG) : NULL, *at;

	ASSERT(d->seals && len <= RECORD_CONTENT_MAX);
	if (!header)
		return false;
	at = header + RECORD_HEADER;
	header[0] = RECORD_DATA; /* what it is nobody sees */
	header[1] = header[2] = 3;
	header[3] = (unsigned char)((inner + TAG) >> 8);
	header[4] = (unsigned char)(inner + TAG);
	memcpy(at, content, len);
	at[len] = (unsigned char)kind;
	seal_cipher_encrypt(next_record(d), header, RECORD_HEADER, inner);
	return true;
}

bool seal_record_put_next_key(struct seal_direction *d, struct stream_buffer *out)
{
	return seal_record_put(d, RECORD_HANDSHAKE, key_update, sizeof(key_update), out) && next_key(d);
}

/* ---- in ---- */

int seal_record_length(const void *record, size_t len)
{
	const unsigned char *bytes = record;
	size_t sealed;

	if (len < RECORD_HEADER)
		return 0;
	sealed = (size_t)(bytes[3] << 8 | bytes[4]);
	if (bytes[0] != RECORD_DATA || sealed < 1 + TAG || sealed > INNER_MAX + TAG)
		return -EPROTO;
	return (int)(RECORD_HEADER + sealed);
}

int seal_record_get(struct seal_direction *d, const unsigned char *record, size_t len, unsigned char *ret, enum record_kind *ret_kind)
{
	size_t inner = len - RECORD_HEADER - TAG;

	ASSERT(!d->seals && (int)len == seal_record_length(record, len));
	if (!d->cipher || !seal_cipher_decrypt(next_record(d), record, RECORD_HEADER, inner, ret))
		return -EPROTO;
	while (inner && !ret[inner - 1]) /* padding */
		inner--;
	if (!inner)
		return -EPROTO;
	*ret_kind = ret[inner - 1];
	return (int)inner - 1;
}

int seal_record_get_next_key(struct seal_direction *d, const unsigned char *content, size_t len)
{
	if (len != sizeof(key_update) || memcmp(content, key_update, len))
		return -EPROTO;
	return next_key(d) ? 0 : -EPROTO;
}
