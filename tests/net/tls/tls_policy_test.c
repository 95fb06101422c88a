/* SPDX-License-Identifier: Apache-2.0 */
/* tls_policy: links offer what the system permits, and nothing else. tests/cluster/tls_test.sh does the same with real
 * hosts. */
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
