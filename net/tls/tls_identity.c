/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_identity: see tls_identity.h.
 *
 *     "paxshm 1" (SHA-256) or "paxshm 2" (SHA-384) | cluster_id u64 | dials u16 | dialled u16 | key u32
 */
#include "net/tls/tls_identity.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include "lib/base/base.h"

#define MAGIC_SIZE 8u

static const char *const magic_of[TLS_HASHES] = { [TLS_SHA256] = "paxshm 1", [TLS_SHA384] = "paxshm 2" };

/* HKDF-Expand (RFC 5869). The file's key is random, so it needs no HKDF-Extract. */
static int derive(const uint8_t key[TLS_KEY_BYTES], const unsigned char *info, int len, uint8_t ret[TLS_KEY_BYTES])
{
	EVP_PKEY_CTX *kdf = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t derived = TLS_KEY_BYTES;
	bool done = kdf && EVP_PKEY_derive_init(kdf) > 0 &&
		    EVP_PKEY_CTX_hkdf_mode(kdf, EVP_PKEY_HKDEF_MODE_EXPAND_ONLY) > 0 &&
		    EVP_PKEY_CTX_set_hkdf_md(kdf, EVP_sha256()) > 0 &&
		    EVP_PKEY_CTX_set1_hkdf_key(kdf, key, TLS_KEY_BYTES) > 0 &&
		    EVP_PKEY_CTX_add1_hkdf_info(kdf, info, len) > 0 && EVP_PKEY_derive(kdf, ret, &derived) > 0;

	EVP_PKEY_CTX_free(kdf);
	return done ? 0 : -ENOSYS;
}

int tls_key_number(const uint8_t key[TLS_KEY_BYTES], uint32_t *ret)
{
	static const unsigned char info[] = "paxshm name of a key";
	uint8_t derived[TLS_KEY_BYTES];
	int rc = derive(key, info, sizeof(info), derived);

	if (!rc)
		*ret = (uint32_t)derived[0] << 24 | (uint32_t)derived[1] << 16 | (uint32_t)derived[2] << 8 | derived[3];
	return rc;
}

const char *tls_key_name(const uint8_t key[TLS_KEY_BYTES], char ret[TLS_KEY_NAME])
{
	uint32_t number;

	if (tls_key_number(key, &number))
		return NULL;
	snprintf(ret, TLS_KEY_NAME, "%08x", number);
	return ret;
}

void tls_identity_put(const struct tls_identity *i, unsigned char ret[TLS_IDENTITY_SIZE])
{
	struct writer w = writer_on(ret, TLS_IDENTITY_SIZE);

	put_bytes(&w, magic_of[i->hash], MAGIC_SIZE);
	put_u64(&w, i->cluster_id);
	put_u16(&w, i->dials);
	put_u16(&w, i->dialled);
	put_u32(&w, i->key);
	ASSERT(w.ok && w.len == TLS_IDENTITY_SIZE);
}

int tls_identity_get(const unsigned char *bytes, size_t len, struct tls_identity *ret)
{
	struct reader r = reader_on(bytes, len);
	const unsigned char *magic = get_bytes(&r, MAGIC_SIZE);
	struct tls_identity i = { 0 };

	i.cluster_id = get_u64(&r);
	i.dials = get_u16(&r);
	i.dialled = get_u16(&r);
	i.key = get_u32(&r);
	if (!reader_done(&r) || !i.dials || !i.dialled)
		return -EPROTO;
	while (i.hash < TLS_HASHES && memcmp(magic, magic_of[i.hash], MAGIC_SIZE) != 0)
		i.hash++;
	if (i.hash == TLS_HASHES)
		return -EPROTO;
	*ret = i;
	return 0;
}

int tls_identity_key(const struct tls_identity *i, const uint8_t key[TLS_KEY_BYTES], uint8_t ret[TLS_KEY_BYTES])
{
	unsigned char bytes[TLS_IDENTITY_SIZE];

	tls_identity_put(i, bytes);
	return derive(key, bytes, sizeof(bytes), ret);
}

/* The identity stands in the record's last extension, in the clear (RFC 8446, 4.2.11). A search finds it without a
 * parser for the rest. */
bool tls_hello_cluster(const unsigned char *record, size_t len, uint64_t *ret_cluster_id)
{
	struct tls_identity i;

	for (size_t end = len; end >= TLS_IDENTITY_SIZE; end--) {
		const unsigned char *at = record + end - TLS_IDENTITY_SIZE;

		if (at[0] == (unsigned char)magic_of[0][0] && !tls_identity_get(at, TLS_IDENTITY_SIZE, &i)) {
			*ret_cluster_id = i.cluster_id;
			return true;
		}
	}
	return false;
}
