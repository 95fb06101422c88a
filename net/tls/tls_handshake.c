/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_handshake: both sides prove that they have the cluster's key, or the reason says why they could not. The key is
 * an external pre-shared key of TLS 1.3 (RFC 8446, 2.2). There are no certificates, tickets or stored sessions: a side
 * that has resumed no session has met a peer without the key.
 */
#include <errno.h>
#include <openssl/err.h>
#include <stdarg.h>

#include "lib/base/base.h"
#include "net/site_advice.h"
#include "net/tls/internal.h"

const unsigned char tls_required_alert[TLS_ALERT_BYTES] = ALERT(TLS_REQUIRED);

int tls_hello_length(const unsigned char *bytes, size_t len)
{
	size_t whole;

	if (len && bytes[0] != RECORD_HANDSHAKE)
		return -EPROTO;
	if (len > 1 && bytes[1] != 3) /* TLS, whichever version */
		return -EPROTO;
	if (len < RECORD_HEADER)
		return 0;
	whole = RECORD_HEADER + (size_t)(bytes[3] << 8 | bytes[4]);
	return whole > RECORD_HEADER && whole <= TLS_HELLO_MAX ? (int)whole : -EPROTO;
}

/* ---- reasons ---- */

/*
 * Records the reason for a failure and the alert to send, and returns -EPROTO. Only the first reason is kept, because
 * later ones are its consequences.
 */
__attribute__((format(printf, 3, 4))) static int refuse(struct tls_connection *s, unsigned char alert,
							const char *format, ...)
{
	va_list args;

	if (s->reason[0])
		return -EPROTO;
	s->alert = alert;
	va_start(args, format);
	vsnprintf(s->reason, sizeof(s->reason), format, args);
	va_end(args);
	return -EPROTO;
}

static int no_common_algorithm(struct tls_connection *s)
{
	return refuse(s, 0,
		      "the hosts have no cipher or key exchange in common: the crypto policy here permits %s; compare "
		      "the policies (openssl.cnf)",
		      s->tls_context->openssl.policy.suites);
}

static int refused_by_other(struct tls_connection *s, int alert)
{
	switch (alert) {
	case WRONG_KEY:
		return refuse(s, 0, "this host's key %08x is not in the peer's key file" SITE_ADVICE_KEY,
			      s->tls_context->key_numbers[0]);
	case WRONG_CLUSTER: return refuse(s, 0, "the peer belongs to another cluster" SITE_ADVICE_CLUSTER);
	case WRONG_HOST: return refuse(s, 0, "another host answers at this address" SITE_ADVICE_ADDRESSES);
	case SSL_AD_HANDSHAKE_FAILURE: return no_common_algorithm(s);
	case WRONG_HASH:
		no_common_algorithm(s);
		return s->dials && s->identity.hash == TLS_SHA256 && s->tls_context->openssl.policy.first[TLS_SHA384]
			       ? -EAGAIN
			       : -EPROTO;
	default: return refuse(s, 0, "the peer refused the handshake (TLS alert %d): see the peer's log", alert);
	}
}

/* The first error in OpenSSL's queue is the cause of the others. */
const char *tls_openssl_reason(void)
{
	const char *reason = ERR_reason_error_string(ERR_peek_error());

	return reason ? reason : "no reason given";
}

/* Translates OpenSSL's error into a reason and -errno. */
static int explain(struct tls_connection *s)
{
	int why = ERR_GET_REASON(ERR_peek_last_error());

	if (why == ERR_R_MALLOC_FAILURE) {
		refuse(s, 0, "out of memory");
		return -ENOMEM;
	}
	if (s->up)
		return refuse(s, 0, "data from the peer was damaged or forged");
	if (!s->heard)
		return refuse(s, 0, "%s cannot start a TLS handshake (%s): " CHECK_POLICY,
			      OpenSSL_version(OPENSSL_VERSION), tls_openssl_reason());
	if (!s->answered)
		return refuse(s, 0,
			      "the peer does not use TLS: if it is a paxshm agent, copy this host's key file there");
	if (s->alert == WRONG_HASH)
		return -EAGAIN;
	if (why > SSL_AD_REASON_OFFSET && why <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		return refused_by_other(s, why - SSL_AD_REASON_OFFSET);
	if (why == SSL_R_NO_SHARED_CIPHER || why == SSL_R_NO_SHARED_GROUPS || why == SSL_R_NO_SUITABLE_KEY_SHARE)
		return no_common_algorithm(s);
	return refuse(s, 0,
		      "the TLS handshake failed (%s): the peer is not a paxshm agent, or does not have this host's key",
		      tls_openssl_reason());
}

int tls_failed(struct tls_connection *s, size_t out_len)
{
	unsigned char alert[] = ALERT(0);
	int rc = explain(s);

	ERR_clear_error();
	/*
	 * OpenSSL's own alert is dropped if we have a better one, or if the link is up: its stream may run over RDMA by
	 * then, so it just ends.
	 */
	if (s->up || s->alert)
		s->out->len = out_len;
	alert[sizeof(alert) - 1] = s->alert;
	if (s->alert)
		(void)stream_append(s->out, alert, sizeof(alert));
	return rc;
}

/* ---- proving the key ---- */

static SSL_SESSION *new_session(const struct tls_connection *s, const uint8_t key[TLS_KEY_BYTES])
{
	SSL_SESSION *session = SSL_SESSION_new();
	uint8_t derived[TLS_KEY_BYTES];

	if (!session)
		return NULL;
	if (tls_identity_key(&s->identity, key, derived) ||
	    !SSL_SESSION_set1_master_key(session, derived, sizeof(derived)) ||
	    !SSL_SESSION_set_cipher(session, s->tls_context->openssl.policy.first[s->identity.hash]) ||
	    !SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION)) {
		SSL_SESSION_free(session);
		session = NULL;
	}
	OPENSSL_cleanse(derived, sizeof(derived));
	return session;
}

/* OpenSSL calls this on the dialling side, to get the identity and the pre-shared key to offer. */
static int use_key(SSL *ssl, const EVP_MD *, const unsigned char **ret_identity, size_t *ret_len, SSL_SESSION **ret)
{
	struct tls_connection *s = SSL_get_app_data(ssl);

	*ret_identity = s->identity_bytes;
	*ret_len = sizeof(s->identity_bytes);
	*ret = new_session(s, s->tls_context->keys.key[0]);
	return *ret != NULL;
}

static const uint8_t *find_key(const struct tls_context *context, uint32_t number)
{
	for (uint32_t i = 0; i < context->keys.n; i++)
		if (context->key_numbers[i] == number)
			return context->keys.key[i];
	return NULL;
}

/* Whether the suite that the hosts have agreed on can be used with the key that was offered. */
static bool hash_fits(const struct tls_connection *s)
{
	const SSL_CIPHER *agreed = SSL_get_pending_cipher(s->ssl);

	return s->tls_context->openssl.policy.first[s->identity.hash] &&
	       (!agreed || tls_policy_hash(agreed) == s->identity.hash);
}

/*
 * OpenSSL calls this on the accepting side. It checks that the offered identity is meant for this host, and supplies
 * the key. Returning 0 ends the handshake.
 */
static int look_key_up(SSL *ssl, const unsigned char *identity, size_t len, SSL_SESSION **ret)
{
	struct tls_connection *s = SSL_get_app_data(ssl);
	const struct tls_context *context = s->tls_context;
	struct tls_identity *i = &s->identity;
	const uint8_t *key;

	*ret = NULL;
	if (tls_identity_get(identity, len, i) < 0)
		refuse(s, 0, "the peer uses TLS, but is not a paxshm agent");
	else if (i->cluster_id != context->cluster_id)
		refuse(s, WRONG_CLUSTER, "the peer belongs to another cluster" SITE_ADVICE_CLUSTER);
	else if (i->dialled != context->self)
		refuse(s, WRONG_HOST, "the peer expected another host at this address" SITE_ADVICE_ADDRESSES);
	else if (!(key = find_key(context, i->key)))
		refuse(s, WRONG_KEY, "host %u has the key %08x, which is not in this host's key file" SITE_ADVICE_KEY,
		       i->dials, i->key);
	else if (!hash_fits(s))
		refuse(s, WRONG_HASH, "host %u must reconnect with a key for another hash function", i->dials);
	else
		*ret = new_session(s, key);
	return *ret != NULL;
}

void tls_handshake_set_up(SSL_CTX *ssl)
{
	SSL_CTX_set_psk_use_session_callback(ssl, use_key);
	SSL_CTX_set_psk_find_session_callback(ssl, look_key_up);
}

int tls_handshake(struct tls_connection *s)
{
	size_t out_len = s->out->len;
	int rc = SSL_do_handshake(s->ssl);

	if (rc != 1)
		return SSL_get_error(s->ssl, rc) == SSL_ERROR_WANT_READ ? 0 : tls_failed(s, out_len);
	if (!SSL_session_reused(s->ssl)) {
		refuse(s, WRONG_KEY,
		       "the peer does not have this host's key: it is not a paxshm agent of this cluster");
		return tls_failed(s, out_len);
	}
	/* That mode would cost a malloc() and a free() for each record. */
	SSL_clear_mode(s->ssl, SSL_MODE_RELEASE_BUFFERS);
	s->up = true;
	return 0;
}
