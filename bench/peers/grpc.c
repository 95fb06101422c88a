/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/grpc.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "lib/base/base.h"

/* ---- Protocol Buffers ---- */

enum { WIRE_NUMBER = 0, WIRE_BYTES = 2, WIRE_BITS = 3 };

static void put_varint(struct proto *m, uint64_t value)
{
	do {
		ASSERT(m->length < sizeof(m->bytes));
		m->bytes[m->length++] = (uint8_t)((value & 0x7f) | (value > 0x7f ? 0x80 : 0));
		value >>= 7;
	} while (value);
}

void proto_put_number(struct proto *m, unsigned field, uint64_t value)
{
	put_varint(m, field << WIRE_BITS | WIRE_NUMBER);
	put_varint(m, value);
}

void proto_put_bytes(struct proto *m, unsigned field, const void *bytes, size_t length)
{
	put_varint(m, field << WIRE_BITS | WIRE_BYTES);
	put_varint(m, length);
	ASSERT(length <= sizeof(m->bytes) - m->length);
	memcpy(m->bytes + m->length, bytes, length);
	m->length += length;
}

static bool get_varint(const struct proto *m, size_t *at, uint64_t *ret)
{
	*ret = 0;
	for (unsigned shift = 0; shift < 64 && *at < m->length; shift += 7) {
		uint8_t byte = m->bytes[(*at)++];

		*ret |= (uint64_t)(byte & 0x7f) << shift;
		if (!(byte & 0x80))
			return true;
	}
	return false;
}

/* Finds the field with the tag `wanted`. Returns its number, or the length of its bytes, which then begin at *at. */
static uint64_t find(const struct proto *m, uint64_t wanted, size_t *at)
{
	uint64_t tag, value;

	while (get_varint(m, at, &tag) && get_varint(m, at, &value)) {
		unsigned type = tag & ((1u << WIRE_BITS) - 1);

		if (type != WIRE_NUMBER && (type != WIRE_BYTES || value > m->length - *at))
			break;
		if (tag == wanted)
			return value;
		*at += type == WIRE_BYTES ? value : 0;
	}
	return 0;
}

uint64_t proto_number(const struct proto *m, unsigned field)
{
	size_t at = 0;

	return find(m, field << WIRE_BITS | WIRE_NUMBER, &at);
}

void proto_bytes(const struct proto *m, unsigned field, struct proto *ret)
{
	size_t at = 0;

	ret->length = find(m, field << WIRE_BITS | WIRE_BYTES, &at);
	memcpy(ret->bytes, m->bytes + at, ret->length);
}

/* ---- calls ---- */

#ifndef HAVE_LIBNGHTTP2

bool grpc_load(struct peer_status *status)
{
	return peer_unavailable(status, PEER_MISSING,
				"paxbench was built without nghttp2 (Debian: libnghttp2-dev etcd-server)");
}

struct grpc *grpc_open(unsigned port)
{
	(void)port;
	return NULL;
}

void grpc_close(struct grpc *g)
{
	(void)g;
}

const char *grpc_call(struct grpc *g, const char *method, const struct proto *request, struct proto *ret_answer)
{
	(void)g;
	(void)method;
	(void)request;
	(void)ret_answer;
	return "no nghttp2";
}

#else

#include <nghttp2/nghttp2.h>

#define FUNCTIONS(X) \
	X(session_callbacks_new) \
	X(session_callbacks_del) \
	X(session_callbacks_set_on_header_callback) \
	X(session_callbacks_set_on_data_chunk_recv_callback) \
	X(session_callbacks_set_on_stream_close_callback) \
	X(session_client_new) \
	X(session_del) X(session_mem_send) X(session_mem_recv) X(submit_settings) X(submit_request)
#define POINTER(function) __typeof__(nghttp2_##function) *(function);
#define SYMBOL(function) { "nghttp2_" #function, (void *)&nghttp2.function },

#define PREFIX 5u /* a message's prefix: one byte for compression, and four for its length */

static struct {
	FUNCTIONS(POINTER)
} nghttp2;

struct grpc {
	int fd;
	nghttp2_session *session;
	const struct proto *request;
	uint8_t answer[PREFIX + sizeof(((struct proto *)NULL)->bytes)];
	size_t answered;
	bool ended;
	char why[WORKER_WHY];
};

bool grpc_load(struct peer_status *status)
{
	const struct peer_symbol symbols[] = { FUNCTIONS(SYMBOL) };

	return peer_load("libnghttp2.so.14", "libnghttp2-14", symbols, ARRAY_LEN(symbols), status);
}

static ssize_t on_send(nghttp2_session *session, int32_t stream, uint8_t *to, size_t room, uint32_t *flags,
		       nghttp2_data_source *source, void *user)
{
	const struct proto *request = ((struct grpc *)user)->request;
	uint32_t length = htonl((uint32_t)request->length);

	(void)session, (void)stream, (void)source;
	if (room < PREFIX + request->length) /* never expected: HTTP/2's flow-control window stays large */
		return NGHTTP2_ERR_CALLBACK_FAILURE;
	to[0] = 0;
	memcpy(to + 1, &length, sizeof(length));
	memcpy(to + PREFIX, request->bytes, request->length);
	*flags |= NGHTTP2_DATA_FLAG_EOF;
	return (ssize_t)(PREFIX + request->length);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_length,
		     const uint8_t *value, size_t length, uint8_t flags, void *user)
{
	struct grpc *g = user;

	(void)session, (void)frame, (void)name_length, (void)flags;
	if (length && strcmp((const char *)name, "grpc-message") == 0)
		snprintf(g->why, sizeof(g->why), "%s", (const char *)value);
	return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *bytes, size_t length,
		   void *user)
{
	struct grpc *g = user;

	(void)session, (void)flags, (void)stream;
	if (length > sizeof(g->answer) - g->answered)
		return NGHTTP2_ERR_CALLBACK_FAILURE;
	memcpy(g->answer + g->answered, bytes, length);
	g->answered += length;
	return 0;
}

static int on_end(nghttp2_session *session, int32_t stream, uint32_t error, void *user)
{
	(void)session, (void)stream, (void)error;
	((struct grpc *)user)->ended = true;
	return 0;
}

static bool connect_to(struct grpc *g, unsigned port)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
				       .sin_port = htons((uint16_t)port),
				       .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	struct timeval timeout = { .tv_sec = PEER_TIMEOUT_S };

	g->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	return g->fd >= 0 && setsockopt(g->fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)) == 0 &&
	       setsockopt(g->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
	       connect(g->fd, (struct sockaddr *)&address, sizeof(address)) == 0;
}

static bool begin_session(struct grpc *g)
{
	nghttp2_session_callbacks *callbacks;

	if (nghttp2.session_callbacks_new(&callbacks) != 0)
		return false;
	nghttp2.session_callbacks_set_on_header_callback(callbacks, on_header);
	nghttp2.session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
	nghttp2.session_callbacks_set_on_stream_close_callback(callbacks, on_end);
	int rc = nghttp2.session_client_new(&g->session, callbacks, g);

	nghttp2.session_callbacks_del(callbacks);
	return rc == 0 && nghttp2.submit_settings(g->session, NGHTTP2_FLAG_NONE, NULL, 0) == 0;
}

struct grpc *grpc_open(unsigned port)
{
	struct grpc *g = calloc(1, sizeof(*g));

	if (g && connect_to(g, port) && begin_session(g))
		return g;
	grpc_close(g);
	return NULL;
}

void grpc_close(struct grpc *g)
{
	if (!g)
		return;
	nghttp2.session_del(g->session);
	if (g->fd >= 0)
		close(g->fd);
	free(g);
}

/* Sends all pending frames in one write, and reads once. */
static bool exchange(struct grpc *g)
{
	uint8_t buffer[4096];
	const uint8_t *frame;
	size_t length = 0;
	ssize_t n;

	while ((n = nghttp2.session_mem_send(g->session, &frame)) > 0 && (size_t)n <= sizeof(buffer) - length) {
		memcpy(buffer + length, frame, (size_t)n);
		length += (size_t)n;
	}
	if (n != 0 || (length && send(g->fd, buffer, length, MSG_NOSIGNAL) != (ssize_t)length))
		return false;
	n = recv(g->fd, buffer, sizeof(buffer), 0);
	return n > 0 && nghttp2.session_mem_recv(g->session, buffer, (size_t)n) == n;
}

static nghttp2_nv header(const char *name, const char *value)
{
	return (nghttp2_nv){ (uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE };
}

const char *grpc_call(struct grpc *g, const char *method, const struct proto *request, struct proto *ret_answer)
{
	const nghttp2_nv headers[] = { header(":method", "POST"),
				       header(":scheme", "http"),
				       header(":path", method),
				       header(":authority", "127.0.0.1"),
				       header("content-type", "application/grpc"),
				       header("te", "trailers") };
	const nghttp2_data_provider body = { .read_callback = on_send };

	g->request = request;
	g->answered = 0;
	g->ended = false;
	g->why[0] = '\0';
	if (nghttp2.submit_request(g->session, NULL, headers, ARRAY_LEN(headers), &body, NULL) < 0)
		return "the connection takes no more calls";
	while (!g->ended)
		if (!exchange(g))
			return "the server does not answer";
	if (g->answered < PREFIX)
		return g->why[0] ? g->why : "the server ended the call without an answer";
	ret_answer->length = g->answered - PREFIX;
	memcpy(ret_answer->bytes, g->answer + PREFIX, ret_answer->length);
	return NULL;
}

#endif
