/* SPDX-License-Identifier: Apache-2.0 */
/* seal_cipher: the same bytes as OpenSSL's own AES-128-GCM, wherever a message ends in the key stream. */
#include <criterion/criterion.h>
#include <openssl/evp.h>
#include <signal.h>

#include "../../lib/base.h"
#include "../../net/seal_cipher.h"

#define HEADER 5u
#define TEXT_MAX 16385u

static const uint8_t key[CIPHER_KEY_BYTES] = "a key of two";
static unsigned char plain[HEADER + TEXT_MAX], ours[sizeof(plain) + CIPHER_TAG_BYTES], theirs[sizeof(ours)], got[TEXT_MAX];
static struct seal_cipher *cipher;

static void begin(void)
{
	for (size_t i = 0; i < sizeof(plain); i++)
		plain[i] = (unsigned char)(i * 7 + i / 256);
	cipher = seal_cipher_new(key);
	cr_assert_not_null(cipher);
}

static void end(void)
{
	seal_cipher_free(cipher);
}

TestSuite(seal_cipher, .init = begin, .fini = end);

static void encrypt_by_openssl(const uint8_t *nonce, size_t len)
{
	EVP_CIPHER_CTX *gcm = EVP_CIPHER_CTX_new();
	int n;

	memcpy(theirs, plain, HEADER);
	cr_assert(EVP_EncryptInit_ex(gcm, EVP_aes_128_gcm(), NULL, key, nonce) && EVP_EncryptUpdate(gcm, NULL, &n, plain, HEADER) &&
		  EVP_EncryptUpdate(gcm, theirs + HEADER, &n, plain + HEADER, (int)len) && EVP_EncryptFinal_ex(gcm, theirs + HEADER + len, &n) &&
		  EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_AEAD_GET_TAG, CIPHER_TAG_BYTES, theirs + HEADER + len));
	EVP_CIPHER_CTX_free(gcm);
}

static void encrypt(const uint8_t *nonce, size_t len)
{
	memcpy(ours, plain, HEADER + len);
	seal_cipher_prepare(cipher, nonce);
	seal_cipher_encrypt(cipher, ours, HEADER, len);
}

static bool decrypts(const uint8_t *nonce, size_t len)
{
	seal_cipher_prepare(cipher, nonce);
	return seal_cipher_decrypt(cipher, ours, HEADER, len, got);
}

/* Each length around what is prepared and what is made at once; OpenSSL's mode begins anew after 3 KiB. */
Test(seal_cipher, each_length_is_encrypted_as_by_openssl)
{
	for (size_t len = 0; len <= TEXT_MAX; len += len < 3200 ? 1 : 2637) {
		const uint8_t nonce[CIPHER_NONCE_BYTES] = { (uint8_t)len, [CIPHER_NONCE_BYTES - 1] = (uint8_t)(len >> 8) };

		encrypt_by_openssl(nonce, len);
		encrypt(nonce, len);
		if (memcmp(ours, theirs, HEADER + len + CIPHER_TAG_BYTES) != 0 || !decrypts(nonce, len) || memcmp(got, plain + HEADER, len) != 0)
			cr_assert_fail("%zu bytes", len);
	}
}

Test(seal_cipher, each_changed_byte_is_noticed)
{
	const uint8_t nonce[CIPHER_NONCE_BYTES] = { 1 }, other[CIPHER_NONCE_BYTES] = { 2 };
	const size_t len = 300;

	encrypt(nonce, len);
	for (size_t i = 0; i < HEADER + len + CIPHER_TAG_BYTES; i++) {
		ours[i] ^= 1;
		cr_assert_not(decrypts(nonce, len), "byte %zu", i);
		ours[i] ^= 1;
	}
	cr_expect_not(decrypts(other, len));
	cr_expect(decrypts(nonce, len));
}

Test(seal_cipher, a_nonce_does_not_serve_twice, .signal = SIGABRT)
{
	encrypt((const uint8_t[CIPHER_NONCE_BYTES]){ 1 }, 1);
	fclose(stderr);
	seal_cipher_encrypt(cipher, ours, HEADER, 1);
}
