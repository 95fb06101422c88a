/* SPDX-License-Identifier: Apache-2.0 */
/* tls_identity: names and derived keys are those of docs/dev/protocol.md, so that all releases agree on them. */
#include <criterion/criterion.h>

#include "lib/base/base.h"
#include "net/tls/tls_identity.h"

static const uint8_t file_key[TLS_KEY_BYTES + 1] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

static const char *derived_key(enum tls_hash hash)
{
	static char digits[2 * TLS_KEY_BYTES + 1];
	struct tls_identity identity = { .cluster_id = 77, .dials = 1, .dialled = 2, .key = 0x5338148e, .hash = hash };
	uint8_t key[TLS_KEY_BYTES];

	cr_assert_eq(tls_identity_key(&identity, file_key, key), 0);
	for (size_t i = 0; i < TLS_KEY_BYTES; i++)
		snprintf(digits + 2 * i, 3, "%02x", key[i]);
	return digits;
}

/* The expected values were computed with Python's hmac module. */
Test(tls_identity, a_key_has_its_documented_name_and_one_derived_key_for_each_hash)
{
	char name[TLS_KEY_NAME];

	cr_expect_str_eq(tls_key_name(file_key, name), "5338148e");
	cr_expect_str_eq(derived_key(TLS_SHA256), "68e173e27f613b37afe12eccfd9ec343b4f07566085748371abec70b72685e8d");
	cr_expect_str_eq(derived_key(TLS_SHA384), "b226a63b4465ffbd809c963f131dbeab19b32ba2a12847097d2295b0d40b158b");
}
