/* SPDX-License-Identifier: Apache-2.0 */
/* tls: see tls.h. This file has the context and the records; tls_handshake.c has the handshake. */
#include <errno.h>
#include <openssl/err.h>
#include <pthread.h>

#include "lib/base/base.h"
#include "net/tls/internal.h"

#define REKEY_RECORDS 65536u /* AES-GCM encrypts up to 2^24 of them with one key (RFC 8446, 5.5) */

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

static long bytes_ctrl(BIO *, int command, long, void *)
{
	return command == BIO_CTRL_FLUSH;
}

static BIO *new_bytes(struct tls_connection *s)
{
	BIO *bio = BIO_new(s->tls_context->openssl.bytes);

	if (bio) {
		BIO_set_data(bio, s);
		BIO_set_init(bio, 1);
	}
	return bio;
}

/* ---- the context ---- */

/* Returns 0 or -errno, as tls_policy_apply() does. */
static int set_up_openssl(struct tls_openssl *o)
{
	o->bytes = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "paxshm");
	if (!o->bytes || !BIO_meth_set_write(o->bytes, bytes_write) || !BIO_meth_set_read(o->bytes, bytes_read) ||
	    !BIO_meth_set_ctrl(o->bytes, bytes_ctrl))
		return -ENOSYS;
	o->ssl = SSL_CTX_new(TLS_method());
	if (!o->ssl || !SSL_CTX_set_num_tickets(o->ssl, 0))
		return -ENOSYS;
	SSL_CTX_set_session_cache_mode(o->ssl, SSL_SESS_CACHE_OFF);
	/* This saves 33 KiB per connection until the peer has proved its key. */
	SSL_CTX_set_mode(o->ssl, SSL_MODE_RELEASE_BUFFERS);
	int rc = tls_policy_apply(o->ssl, &o->policy);

	tls_handshake_set_up(o->ssl);
	return rc;
}

/* OpenSSL takes milliseconds to set up, so a process does that once, and its forked children inherit the result. They
 * share no random numbers, because OpenSSL reseeds its generators after a fork. */
static int share_openssl(struct tls_openssl *ret)
{
	static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
	static struct tls_openssl shared; /* is never freed */

	pthread_mutex_lock(&mutex);
	int rc = shared.ssl ? 0 : set_up_openssl(&shared);

	if (rc) {
		SSL_CTX_free(shared.ssl);
		BIO_meth_free(shared.bytes);
		shared = (struct tls_openssl){ 0 };
	}
	*ret = shared;
	pthread_mutex_unlock(&mutex);
	return rc;
}

static int set_up(struct tls_context *context)
{
	int rc = share_openssl(&context->openssl);

	for (uint32_t i = 0; !rc && i < context->keys.n; i++)
		if (tls_key_number(context->keys.key[i], &context->key_numbers[i]))
			rc = -ENOSYS;
	return rc;
}

int tls_context_open(struct tls_context **ret, const struct tls_keys *keys, uint64_t cluster_id, uint16_t self,
		     char why[TLS_REASON_MAX])
{
	bool has_key = keys->n && keys->n <= TLS_KEYS;
	struct tls_context *context = has_key ? calloc(1, sizeof(*context)) : NULL;
	int rc;

	if (!context) {
		snprintf(why, TLS_REASON_MAX, "%s", has_key ? "out of memory" : "there is no key");
		return has_key ? -ENOMEM : -EINVAL;
	}
	*context = (struct tls_context){ .keys = *keys, .cluster_id = cluster_id, .self = self };
	rc = set_up(context);
	if (rc == -ENOTSUP)
		snprintf(why, TLS_REASON_MAX, "%s permits no TLS 1.3 cipher suite: " CHECK_POLICY,
			 OpenSSL_version(OPENSSL_VERSION));
	else if (rc)
		snprintf(why, TLS_REASON_MAX,
			 "%s is not usable (%s): check its providers (openssl list -providers, openssl.cnf, "
			 "OPENSSL_CONF)",
			 OpenSSL_version(OPENSSL_VERSION), tls_openssl_reason());
	ERR_clear_error();
	if (rc)
		tls_context_close(context);
	else
		*ret = context;
	return rc;
}

void tls_context_close(struct tls_context *context)
{
	if (!context)
		return;
	OPENSSL_cleanse(context, sizeof(*context));
	free(context);
}

/* ---- one connection ---- */

static struct tls_connection *new_connection(struct tls_context *context)
{
	struct tls_connection *s = calloc(1, sizeof(*s));
	BIO *bytes;

	if (!s)
		return NULL;
	s->tls_context = context;
	s->ssl = SSL_new(context->openssl.ssl);
	bytes = new_bytes(s);
	if (!s->ssl || !bytes) {
		ERR_clear_error();
		BIO_free(bytes);
		tls_destroy(s);
		return NULL;
	}
	SSL_set_bio(s->ssl, bytes, bytes);
	SSL_set_app_data(s->ssl, s);
	return s;
}

struct tls_connection *tls_dial(struct tls_context *context, uint16_t host, enum tls_hash hash)
{
	struct tls_connection *s = new_connection(context);

	if (!s)
		return NULL;
	s->dials = true;
	if (!context->openssl.policy.first[hash])
		hash = hash == TLS_SHA256 ? TLS_SHA384 : TLS_SHA256;
	s->identity = (struct tls_identity){ context->cluster_id, context->self, host, context->key_numbers[0], hash };
	tls_identity_put(&s->identity, s->identity_bytes);
	/* Without this, OpenSSL would accept any certificate in place of the key. */
	SSL_set_verify(s->ssl, SSL_VERIFY_PEER, NULL);
	SSL_set_connect_state(s->ssl);
	return s;
}

struct tls_connection *tls_accept(struct tls_context *context)
{
	struct tls_connection *s = new_connection(context);

	if (s)
		SSL_set_accept_state(s->ssl);
	return s;
}

void tls_destroy(struct tls_connection *s)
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

static int read_content(struct tls_connection *s, void *ret, size_t cap)
{
	size_t out_len = s->out->len;
	int n = SSL_read(s->ssl, ret, (int)MIN(cap, TLS_READ_MAX));

	if (n > 0)
		return n;
	return SSL_get_error(s->ssl, n) == SSL_ERROR_WANT_READ ? 0 : tls_failed(s, out_len);
}

int tls_read(struct tls_connection *s, void *ret, size_t cap, struct stream_buffer *out)
{
	int rc = 0;

	s->out = out;
	if (!s->up)
		rc = tls_handshake(s);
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

/* OpenSSL treats a pre-shared key as a resumed session, once it has verified the binder (RFC 8446, 4.2.11.2). */
bool tls_has_shown_key(const struct tls_connection *s)
{
	return !s->dials && SSL_session_reused(s->ssl);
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
