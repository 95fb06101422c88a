/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls: see tls.h. The file's key is an external pre-shared key of TLS 1.3 (RFC 8446, 2.2). There are no certificates,
 * tickets or remembered sessions: a side that resumed no session has met somebody without the key.
 */
#include "net/tls/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdarg.h>

#include "lib/base/base.h"
#include "lib/base/mutant.h"
#include "net/tls/tls_identity.h"
#include "net/stream.h"
#include "net/tls/tls_policy.h"

#define REKEY_RECORDS 65536u /* AES-GCM seals up to 2^24 of them with one key (RFC 8446, 5.5) */
#define RECORD_HEADER 5u

/* Agents of release 0.1.0 accept a first record of 1 KiB, and a post-quantum key share alone is longer. TLS permits a handshake
 * message to span records (RFC 8446, 5.1). */
#define HANDSHAKE_FRAGMENT (1024u - RECORD_HEADER)

#define CHECK_POLICY "check the system's crypto policy (openssl.cnf, OPENSSL_CONF)"

enum { RECORD_CHANGE = 0x14,
       RECORD_ALERT = 0x15,
       RECORD_HANDSHAKE = 0x16,
       RECORD_DATA = 0x17 };

#define ALERT(what) \
	{ \
		RECORD_ALERT, 3, 3, 0, 2, 2, what \
	}

/* TLS has names for what we have to say when no key is proven yet. */
enum { WRONG_HOST = SSL_AD_ACCESS_DENIED,
       TLS_REQUIRED = SSL_AD_INSUFFICIENT_SECURITY,
       WRONG_CLUSTER = SSL_AD_UNRECOGNIZED_NAME,
       WRONG_KEY = SSL_AD_UNKNOWN_PSK_IDENTITY,
       WRONG_HASH = SSL_AD_INAPPROPRIATE_FALLBACK };

const unsigned char tls_required_alert[TLS_ALERT_BYTES] = ALERT(TLS_REQUIRED);

struct tls_context {
	SSL_CTX *ssl;
	BIO_METHOD *bytes;
	struct tls_policy policy;
	struct tls_keys keys;
	uint32_t key_numbers[TLS_KEYS];
	uint64_t cluster_id;
	uint16_t self;
};

struct tls_connection {
	struct tls_context *tls_context;
	SSL *ssl;
	uint32_t records;        /* sent with the present key */
	const unsigned char *in; /* the caller's, not read yet */
	size_t in_len;
	struct stream_buffer *out; /* the caller's, while it calls */
	struct tls_identity identity;
	unsigned char identity_bytes[TLS_IDENTITY_SIZE];
	bool dials, up, heard, answered;
	unsigned char alert; /* tells the other side more than OpenSSL would; 0: none */
	char reason[TLS_REASON_MAX];
};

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

/* The first one counts: what follows from it explains less. */
__attribute__((format(printf, 3, 4))) static int refuse(struct tls_connection *s, unsigned char alert, const char *format, ...)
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
	const struct tls_policy *policy = &s->tls_context->policy;

	if (!strstr(policy->suites, TLS1_3_RFC_AES_128_GCM_SHA256))
		return refuse(s, 0,
			      "the hosts have no cipher or key exchange in common: the crypto policy here permits %s, and paxshm 0.1.0 needs " TLS1_3_RFC_AES_128_GCM_SHA256
			      "; upgrade that host, or compare the policies (openssl.cnf)",
			      policy->suites);
	return refuse(s, 0, "the hosts have no cipher or key exchange in common: the crypto policy here permits %s; compare the policies (openssl.cnf)",
		      policy->suites);
}

static int refused_by_other(struct tls_connection *s, int alert)
{
	switch (alert) {
	case WRONG_KEY: return refuse(s, 0, "our key %08x is not in its key file: give both hosts the same key file", s->tls_context->key_numbers[0]);
	case WRONG_CLUSTER: return refuse(s, 0, "it belongs to another cluster: compare the cluster's name in both configurations");
	case WRONG_HOST: return refuse(s, 0, "another host answers at this address: compare the addresses in the configuration");
	case SSL_AD_HANDSHAKE_FAILURE: return no_common_algorithm(s);
	case WRONG_HASH:
		no_common_algorithm(s);
		return s->dials && s->identity.hash == TLS_SHA256 && s->tls_context->policy.first[TLS_SHA384] ? -EAGAIN : -EPROTO;
	default: return refuse(s, 0, "it refused the handshake (TLS alert %d): its log says why", alert);
	}
}

/* The first error in OpenSSL's queue is the cause of the others. */
static const char *openssl_reason(void)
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
		return refuse(s, 0, "what came from it was damaged, or somebody else sent it");
	if (!s->heard)
		return refuse(s, 0, "%s cannot start a TLS handshake (%s): " CHECK_POLICY, OpenSSL_version(OPENSSL_VERSION), openssl_reason());
	if (!s->answered)
		return refuse(s, 0, "it does not speak TLS: if it is a paxshm agent, give that host the key file of this one");
	if (s->alert == WRONG_HASH)
		return -EAGAIN;
	if (why > SSL_AD_REASON_OFFSET && why <= SSL_AD_REASON_OFFSET + UINT8_MAX)
		return refused_by_other(s, why - SSL_AD_REASON_OFFSET);
	if (why == SSL_R_NO_SHARED_CIPHER || why == SSL_R_NO_SHARED_GROUPS || why == SSL_R_NO_SUITABLE_KEY_SHARE)
		return no_common_algorithm(s);
	return refuse(s, 0, "the TLS handshake failed (%s): it is no paxshm agent, or does not have our key", openssl_reason());
}

/* `out_len`: the length of s->out before OpenSSL added its alert. */
static int failed(struct tls_connection *s, size_t out_len)
{
	unsigned char alert[] = ALERT(0);
	int rc = explain(s);

	ERR_clear_error();
	if (s->up || s->alert) /* a link that is up just ends: its bytes may not go by TCP */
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
	if (tls_identity_key(&s->identity, key, derived) || !SSL_SESSION_set1_master_key(session, derived, sizeof(derived)) ||
	    !SSL_SESSION_set_cipher(session, s->tls_context->policy.first[s->identity.hash]) ||
	    !SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION)) {
		SSL_SESSION_free(session);
		session = NULL;
	}
	OPENSSL_cleanse(derived, sizeof(derived));
	return session;
}

/* The dialling side says by which key. */
static int use_key(SSL *ssl, const EVP_MD *md, const unsigned char **ret_identity, size_t *ret_len, SSL_SESSION **ret)
{
	struct tls_connection *s = SSL_get_app_data(ssl);

	(void)md;
	*ret_identity = s->identity_bytes;
	*ret_len = sizeof(s->identity_bytes);
	*ret = new_session(s, s->tls_context->keys.key[0]);
	return *ret != NULL;
}

static const uint8_t *find_key(const struct tls_context *sr, uint32_t number)
{
	for (uint32_t i = 0; i < sr->keys.n; i++)
		if (sr->key_numbers[i] == number)
			return sr->keys.key[i];
	return NULL;
}

/* Whether the suite that the hosts have agreed on can be used with the key that was offered. */
static bool hash_fits(const struct tls_connection *s)
{
	const SSL_CIPHER *agreed = SSL_get_pending_cipher(s->ssl);

	return s->tls_context->policy.first[s->identity.hash] && (!agreed || tls_policy_hash(agreed) == s->identity.hash);
}

/* The other side looks whether that is meant for it. An error ends the handshake. */
static int look_key_up(SSL *ssl, const unsigned char *identity, size_t len, SSL_SESSION **ret)
{
	struct tls_connection *s = SSL_get_app_data(ssl);
	const struct tls_context *sr = s->tls_context;
	struct tls_identity *i = &s->identity;
	const uint8_t *key;

	*ret = NULL;
	if (tls_identity_get(identity, len, i) < 0)
		refuse(s, 0, "it speaks TLS, but is no paxshm agent");
	else if (i->cluster_id != sr->cluster_id)
		refuse(s, WRONG_CLUSTER, "it belongs to another cluster: compare the cluster's name in both configurations");
	else if (i->dialled != sr->self && !MUTANT(442))
		refuse(s, WRONG_HOST, "it took us for another host: compare the addresses in the configuration");
	else if (!(key = find_key(sr, i->key)))
		refuse(s, WRONG_KEY, "host %u has the key %08x, which is not in our key file: give both hosts the same key file", i->dials, i->key);
	else if (!hash_fits(s))
		refuse(s, WRONG_HASH, "host %u must connect again, with a key for another hash function", i->dials);
	else
		*ret = new_session(s, key);
	return *ret != NULL;
}

/* ---- OpenSSL reads and writes the caller's memory ---- */

static int bytes_write(BIO *bio, const char *bytes, int len)
{
	struct tls_connection *s = BIO_get_data(bio);

	return stream_append(s->out, bytes, (size_t)len) ? len : -1;
}

static int bytes_read(BIO *bio, char *ret, int cap)
{
	struct tls_connection *s = BIO_get_data(bio);
	size_t n = MIN(s->in_len, (size_t)cap);

	BIO_clear_retry_flags(bio);
	if (!n) {
		BIO_set_retry_read(bio);
		return -1;
	}
	memcpy(ret, s->in, n);
	s->in += n;
	s->in_len -= n;
	return (int)n;
}

static long bytes_ctrl(BIO *bio, int command, long n, void *pointer)
{
	(void)bio, (void)n, (void)pointer;
	return command == BIO_CTRL_FLUSH;
}

static BIO *new_bytes(struct tls_connection *s)
{
	BIO *bio = BIO_new(s->tls_context->bytes);

	if (bio) {
		BIO_set_data(bio, s);
		BIO_set_init(bio, 1);
	}
	return bio;
}

/* ---- what all share ---- */

/* Returns 0 or -errno, as tls_policy_apply() does. */
static int set_up(struct tls_context *sr)
{
	sr->bytes = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "paxshm");
	if (!sr->bytes || !BIO_meth_set_write(sr->bytes, bytes_write) || !BIO_meth_set_read(sr->bytes, bytes_read) ||
	    !BIO_meth_set_ctrl(sr->bytes, bytes_ctrl))
		return -ENOSYS;
	sr->ssl = SSL_CTX_new(TLS_method());
	if (!sr->ssl || !SSL_CTX_set_num_tickets(sr->ssl, 0) || !SSL_CTX_set_max_send_fragment(sr->ssl, HANDSHAKE_FRAGMENT))
		return -ENOSYS;
	for (uint32_t i = 0; i < sr->keys.n; i++)
		if (tls_key_number(sr->keys.key[i], &sr->key_numbers[i]))
			return -ENOSYS;
	SSL_CTX_set_session_cache_mode(sr->ssl, SSL_SESS_CACHE_OFF);
	SSL_CTX_set_mode(sr->ssl, SSL_MODE_RELEASE_BUFFERS); /* 33 KiB less for each idle connection */
	SSL_CTX_set_psk_use_session_callback(sr->ssl, use_key);
	SSL_CTX_set_psk_find_session_callback(sr->ssl, look_key_up);
	return tls_policy_apply(sr->ssl, &sr->policy);
}

int tls_context_open(struct tls_context **ret, const struct tls_keys *keys, uint64_t cluster_id, uint16_t self, char why[TLS_REASON_MAX])
{
	bool has_key = keys->n && keys->n <= TLS_KEYS;
	struct tls_context *sr = has_key ? calloc(1, sizeof(*sr)) : NULL;
	int rc;

	if (!sr) {
		snprintf(why, TLS_REASON_MAX, "%s", has_key ? "out of memory" : "there is no key");
		return has_key ? -ENOMEM : -EINVAL;
	}
	*sr = (struct tls_context){ .keys = *keys, .cluster_id = cluster_id, .self = self };
	rc = set_up(sr);
	if (rc == -ENOTSUP)
		snprintf(why, TLS_REASON_MAX, "%s is permitted no cipher suite of TLS 1.3: " CHECK_POLICY, OpenSSL_version(OPENSSL_VERSION));
	else if (rc)
		snprintf(why, TLS_REASON_MAX, "%s is not usable (%s): check its providers (openssl list -providers, openssl.cnf, OPENSSL_CONF)",
			 OpenSSL_version(OPENSSL_VERSION), openssl_reason());
	ERR_clear_error();
	if (rc)
		tls_context_close(sr);
	else
		*ret = sr;
	return rc;
}

void tls_context_close(struct tls_context *sr)
{
	if (!sr)
		return;
	SSL_CTX_free(sr->ssl);
	BIO_meth_free(sr->bytes);
	OPENSSL_cleanse(sr, sizeof(*sr));
	free(sr);
}

/* ---- one connection ---- */

static struct tls_connection *new_connection(struct tls_context *sr)
{
	struct tls_connection *s = calloc(1, sizeof(*s));
	BIO *bytes;

	if (!s)
		return NULL;
	s->tls_context = sr;
	s->ssl = SSL_new(sr->ssl);
	bytes = new_bytes(s);
	if (!s->ssl || !bytes) {
		ERR_clear_error();
		BIO_free(bytes);
		tls_free(s);
		return NULL;
	}
	SSL_set_bio(s->ssl, bytes, bytes);
	SSL_set_app_data(s->ssl, s);
	return s;
}

struct tls_connection *tls_dial(struct tls_context *sr, uint16_t host, enum tls_hash hash)
{
	struct tls_connection *s = new_connection(sr);

	if (!s)
		return NULL;
	s->dials = true;
	if (!sr->policy.first[hash])
		hash = hash == TLS_SHA256 ? TLS_SHA384 : TLS_SHA256;
	s->identity = (struct tls_identity){ sr->cluster_id, sr->self, host, sr->key_numbers[0], hash };
	tls_identity_put(&s->identity, s->identity_bytes);
	/* Without this OpenSSL is content with a certificate in place of the key. */
	SSL_set_verify(s->ssl, MUTANT(441) ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
	SSL_set_connect_state(s->ssl);
	return s;
}

struct tls_connection *tls_accept(struct tls_context *sr)
{
	struct tls_connection *s = new_connection(sr);

	if (s)
		SSL_set_accept_state(s->ssl);
	return s;
}

void tls_free(struct tls_connection *s)
{
	if (!s)
		return;
	SSL_free(s->ssl);
	free(s);
}

void tls_take(struct tls_connection *s, const unsigned char *bytes, size_t len)
{
	ASSERT(!s->in_len);
	s->in = bytes;
	s->in_len = len;
	if (s->heard || !len)
		return;
	s->heard = true;
	s->answered = bytes[0] >= RECORD_CHANGE && bytes[0] <= RECORD_DATA;
}

/* Returns 0, whether the link is up or more is needed, or -errno. */
static int handshake(struct tls_connection *s)
{
	size_t out_len = s->out->len;
	int rc = SSL_do_handshake(s->ssl);

	if (rc != 1)
		return SSL_get_error(s->ssl, rc) == SSL_ERROR_WANT_READ ? 0 : failed(s, out_len);
	if (!SSL_session_reused(s->ssl) && !MUTANT(441)) {
		refuse(s, WRONG_KEY, "it does not have our key: it is no paxshm agent, or somebody else");
		return failed(s, out_len);
	}
	if (!SSL_set_max_send_fragment(s->ssl, TLS_READ_MAX) || !SSL_set_split_send_fragment(s->ssl, TLS_READ_MAX))
		return failed(s, out_len);
	s->up = true;
	return 0;
}

static int read_content(struct tls_connection *s, void *ret, size_t cap)
{
	size_t out_len = s->out->len;
	int n = SSL_read(s->ssl, ret, (int)MIN(cap, TLS_READ_MAX));

	if (n > 0)
		return n;
	return SSL_get_error(s->ssl, n) == SSL_ERROR_WANT_READ ? 0 : failed(s, out_len);
}

int tls_read(struct tls_connection *s, void *ret, size_t cap, struct stream_buffer *out)
{
	int rc = 0;

	s->out = out;
	if (!s->up)
		rc = handshake(s);
	if (s->up && (s->in_len || SSL_has_pending(s->ssl)))
		rc = read_content(s, ret, cap);
	s->out = NULL;
	if (rc <= 0)
		s->in_len = 0;
	return rc;
}

bool tls_is_up(const struct tls_connection *s)
{
	return s->up;
}

/* OpenSSL does not replace a key by itself when it has been used too often. */
static bool write_record(struct tls_connection *s, const unsigned char *bytes, size_t len)
{
	if (s->records >= REKEY_RECORDS) {
		s->records = 0;
		if (!SSL_key_update(s->ssl, SSL_KEY_UPDATE_NOT_REQUESTED))
			return false;
	}
	s->records++;
	return SSL_write(s->ssl, bytes, (int)len) == (int)len;
}

int tls_write(struct tls_connection *s, const void *bytes, size_t len, struct stream_buffer *out)
{
	bool written = true;

	ASSERT(s->up && len);
	s->out = out;
	for (size_t at = 0; at < len && written; at += TLS_READ_MAX)
		written = write_record(s, (const unsigned char *)bytes + at, MIN(len - at, TLS_READ_MAX));
	s->out = NULL;
	if (written)
		return 0;
	ERR_clear_error();
	return -ENOMEM;
}

uint16_t tls_peer(const struct tls_connection *s)
{
	if (!s->up)
		return 0;
	return s->dials ? s->identity.dialled : s->identity.dials;
}

bool tls_was_answered(const struct tls_connection *s)
{
	return s->answered;
}

const char *tls_reason(const struct tls_connection *s)
{
	return s->reason;
}
