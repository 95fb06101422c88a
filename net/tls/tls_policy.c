/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls/tls_policy.h"

#include <errno.h>
#include <openssl/err.h>

#include "lib/base/base.h"

/* ---- cipher suites ---- */

enum tls_hash tls_policy_hash(const SSL_CIPHER *suite)
{
	const EVP_MD *digest = SSL_CIPHER_get_handshake_digest(suite);
	bool is_tls13 = SSL_CIPHER_get_kx_nid(suite) == NID_kx_any;
	bool encrypts = SSL_CIPHER_get_cipher_nid(suite) != NID_undef;

	if (!digest || !is_tls13 || !encrypts)
		return TLS_HASHES;
	switch (EVP_MD_type(digest)) {
	case NID_sha256: return TLS_SHA256;
	case NID_sha384: return TLS_SHA384;
	default: return TLS_HASHES;
	}
}

/* Lower ranks are offered first. Processors have instructions for AES-GCM, and not for ChaCha20. */
enum { RANKS = 2 * TLS_HASHES };

static unsigned rank_of(const SSL_CIPHER *suite)
{
	int cipher = SSL_CIPHER_get_cipher_nid(suite);

	return 2 * tls_policy_hash(suite) + (cipher != NID_aes_128_gcm && cipher != NID_aes_256_gcm);
}

static void add_suite(struct tls_policy *policy, const SSL_CIPHER *suite)
{
	const char *name = SSL_CIPHER_get_name(suite);
	enum tls_hash hash = tls_policy_hash(suite);
	size_t len = strlen(policy->suites);

	if (len + 1 + strlen(name) >= sizeof(policy->suites))
		return; /* all suites that TLS 1.3 defines fit */
	snprintf(policy->suites + len, sizeof(policy->suites) - len, "%s%s", len ? ":" : "", name);
	if (!policy->first[hash])
		policy->first[hash] = suite;
}

/* Only a connection knows which suites are left after the security level and the limits on protocol versions. */
static int read_suites(SSL_CTX *context, struct tls_policy *policy)
{
	SSL *tls = SSL_new(context);
	STACK_OF(SSL_CIPHER) * permitted;

	if (!tls)
		return -ENOSYS;
	permitted = SSL_get1_supported_ciphers(tls);
	for (unsigned rank = 0; permitted && rank < RANKS; rank++)
		for (int i = 0; i < sk_SSL_CIPHER_num(permitted); i++)
			if (rank_of(sk_SSL_CIPHER_value(permitted, i)) == rank)
				add_suite(policy, sk_SSL_CIPHER_value(permitted, i));
	sk_SSL_CIPHER_free(permitted);
	SSL_free(tls);
	return policy->suites[0] ? 0 : -ENOTSUP;
}

/* ---- key exchange groups ---- */

#define GROUPS_MAX 64

struct groups {
	int nids[GROUPS_MAX], n;
};

/* A server's certificate callback. It ends the handshake before any key is derived. */
static int note_offered_groups(SSL *server, void *ret)
{
	struct groups *groups = ret;

	if (SSL_get1_groups(server, NULL) <= GROUPS_MAX)
		groups->n = (int)SSL_get1_groups(server, groups->nids);
	return 0;
}

/*
 * Returns the key exchange groups that this context offers. OpenSSL reports only a peer's groups, so a client of this
 * context starts a handshake with a server in memory.
 */
static struct groups read_groups(SSL_CTX *context)
{
	SSL *client = SSL_new(context), *server = SSL_new(context);
	struct groups groups = { 0 };
	BIO *near, *far;

	if (client && server && BIO_new_bio_pair(&near, 0, &far, 0)) {
		SSL_set_bio(client, near, near);
		SSL_set_bio(server, far, far);
		SSL_set_cert_cb(server, note_offered_groups, &groups);
		SSL_connect(client);
		SSL_accept(server);
	}
	SSL_free(client);
	SSL_free(server);
	ERR_clear_error();
	return groups;
}

/*
 * Returns the index of the group to move to the front, or 0 to keep the order. The order is kept if a group has no NID,
 * as post-quantum ones may, because the list could not be set again with it.
 */
static int cheaper_group(const struct groups *groups)
{
	int place = 0;

	if (groups->nids[0] != NID_secp384r1 && groups->nids[0] != NID_secp521r1)
		return 0;
	for (int i = 1; i < groups->n; i++) {
		if (groups->nids[i] & TLSEXT_nid_unknown)
			return 0;
		if (groups->nids[i] == NID_X25519 || (groups->nids[i] == NID_X9_62_prime256v1 && !place))
			place = i;
	}
	return place;
}

static bool order_groups(SSL_CTX *context)
{
	struct groups groups = read_groups(context);
	int place = cheaper_group(&groups), cheaper = groups.nids[place];

	if (!place)
		return true;
	memmove(groups.nids + 1, groups.nids, (size_t)place * sizeof(*groups.nids));
	groups.nids[0] = cheaper;
	return SSL_CTX_set1_groups(context, groups.nids, groups.n);
}

int tls_policy_apply(SSL_CTX *context, struct tls_policy *ret)
{
	struct tls_policy policy = { 0 };
	int rc = SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) ? read_suites(context, &policy) : -ENOSYS;

	if (rc)
		return rc;
	if (!SSL_CTX_set_ciphersuites(context, policy.suites) || (policy.first[TLS_SHA256] && !order_groups(context)))
		return -ENOSYS;
	/* The dialling host's order decides, because it knows the hash of its key. */
	SSL_CTX_clear_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_ALLOW_NO_DHE_KEX);
	*ret = policy;
	return 0;
}
