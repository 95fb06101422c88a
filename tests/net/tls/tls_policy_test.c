/* SPDX-License-Identifier: Apache-2.0 */
/* tls_policy: links offer what the system permits, and nothing else. tests/cluster/network/tls_test.sh does the same
 * with real hosts. */
#include <criterion/criterion.h>
#include <errno.h>

#include "net/tls/tls_policy.h"

#define AES_128 "TLS_AES_128_GCM_SHA256"
#define AES_256 "TLS_AES_256_GCM_SHA384"
#define CHACHA "TLS_CHACHA20_POLY1305_SHA256"

static SSL_CTX *context;
static struct tls_policy policy;

static void begin(void)
{
	context = SSL_CTX_new(TLS_method());
	cr_assert(SSL_CTX_set_ciphersuites(context, AES_256 ":" CHACHA ":" AES_128));
}

static void end(void)
{
	SSL_CTX_free(context);
}

TestSuite(tls_policy, .init = begin, .fini = end);

Test(tls_policy, suites_with_sha256_come_first_and_among_them_aes)
{
	cr_assert_eq(tls_policy_apply(context, &policy), 0);
	cr_expect_str_eq(policy.suites, AES_128 ":" CHACHA ":" AES_256);
	cr_expect_str_eq(SSL_CIPHER_get_name(policy.first[TLS_SHA256]), AES_128);
	cr_expect_str_eq(SSL_CIPHER_get_name(policy.first[TLS_SHA384]), AES_256);
}

Test(tls_policy, a_suite_that_is_not_listed_is_not_offered)
{
	cr_assert(SSL_CTX_set_ciphersuites(context, AES_256));
	cr_assert_eq(tls_policy_apply(context, &policy), 0);
	cr_expect_str_eq(policy.suites, AES_256);
	cr_expect_null(policy.first[TLS_SHA256]);
}

Test(tls_policy, the_security_level_counts)
{
	SSL_CTX_set_security_level(context, 4);
	cr_assert_eq(tls_policy_apply(context, &policy), 0);
	cr_expect_str_eq(policy.suites, CHACHA ":" AES_256);
}

Test(tls_policy, a_policy_without_tls_1_3_is_not_overridden)
{
	cr_assert(SSL_CTX_set_max_proto_version(context, TLS1_2_VERSION));
	cr_expect_eq(tls_policy_apply(context, &policy), -ENOTSUP);
}

Test(tls_policy, forward_secrecy_cannot_be_switched_off)
{
	SSL_CTX_set_options(context, SSL_OP_ALLOW_NO_DHE_KEX);
	cr_assert_eq(tls_policy_apply(context, &policy), 0);
	cr_expect_not(SSL_CTX_get_options(context) & SSL_OP_ALLOW_NO_DHE_KEX);
}

/* ---- key exchange groups ---- */

#define GROUPS_MAX 8

static int note_groups(SSL *server, int *alert, void *ret)
{
	const unsigned char *list;
	size_t len;

	*alert = SSL_AD_CLOSE_NOTIFY;
	cr_assert(SSL_client_hello_get0_ext(server, TLSEXT_TYPE_supported_groups, &list, &len));
	cr_assert_leq(len, 2 + 2 * GROUPS_MAX);
	for (size_t at = 2; at < len; at += 2)
		sprintf((char *)ret + strlen(ret), "%s%u", at > 2 ? " " : "", list[at] * 256u + list[at + 1]);
	return SSL_CLIENT_HELLO_ERROR;
}

/* Returns the key exchange groups that a link offers if the system permits `groups`. They are numbered as in RFC 8446,
 * 4.2.7: 23 to 25 are P-256, P-384 and P-521, and 29 is X25519. */
static const char *offered(const char *groups)
{
	static char numbers[GROUPS_MAX * sizeof("65535 ")];
	SSL_CTX *peer = SSL_CTX_new(TLS_method());
	BIO *near, *far;

	cr_assert(SSL_CTX_set1_groups_list(context, groups));
	cr_assert_eq(tls_policy_apply(context, &policy), 0);
	SSL_CTX_set_client_hello_cb(peer, note_groups, numbers);
	SSL *client = SSL_new(context), *server = SSL_new(peer);

	cr_assert(BIO_new_bio_pair(&near, 0, &far, 0));
	SSL_set_bio(client, near, near);
	SSL_set_bio(server, far, far);
	numbers[0] = '\0';
	SSL_connect(client);
	SSL_accept(server);
	SSL_free(client);
	SSL_free(server);
	SSL_CTX_free(peer);
	return numbers;
}

Test(tls_policy, a_cheap_group_comes_before_a_large_curve_and_none_is_lost)
{
	cr_expect_str_eq(offered("P-384:P-521:P-256:X25519"), "29 24 25 23");
	cr_expect_str_eq(offered("P-521:P-256:P-384"), "23 25 24");
}

Test(tls_policy, a_group_that_is_not_listed_is_not_offered)
{
	cr_expect_str_eq(offered("P-384:P-521"), "24 25");
}

Test(tls_policy, any_other_order_of_groups_stays)
{
	cr_expect_str_eq(offered("P-256:P-384:X25519"), "23 24 29");
}

Test(tls_policy, a_policy_of_more_than_128_bits_keeps_its_large_curve_first)
{
	cr_assert(SSL_CTX_set_ciphersuites(context, AES_256));
	cr_expect_str_eq(offered("P-384:X25519"), "24 29");
}
