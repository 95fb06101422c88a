/* SPDX-License-Identifier: Apache-2.0 */
#include "net/tls/tls_check.h"

#include <errno.h>

#include "lib/base/base.h"
#include "net/stream.h"

#define FLIGHTS_MAX 6 /* five with a HelloRetryRequest */

/* Returns 0, or -errno and `why`. */
static int handshake(struct tls_connection *sides[2], char why[TLS_REASON_MAX])
{
	struct stream_buffer flight = { 0 };
	unsigned char nothing[TLS_READ_MAX];
	int rc = 0;

	for (unsigned i = 0; i < FLIGHTS_MAX && !rc; i++) {
		struct stream_buffer answer = { 0 };
		struct tls_connection *side = sides[i % 2];

		tls_take(side, flight.bytes, flight.len);
		rc = tls_read(side, nothing, sizeof(nothing), &answer);
		if (rc)
			snprintf(why, TLS_REASON_MAX, "%s", tls_reason(side));
		stream_release(&flight);
		flight = answer;
	}
	stream_release(&flight);
	return rc;
}

int tls_check(char why[TLS_REASON_MAX])
{
	static const struct tls_keys keys = { .n = 1 };
	struct tls_context *tls_context;
	struct tls_connection *sides[2];
	int rc = tls_context_open(&tls_context, &keys, 1, 1, why);

	if (rc)
		return rc;
	sides[0] = tls_dial(tls_context, 1, TLS_SHA256);
	sides[1] = tls_accept(tls_context);
	snprintf(why, TLS_REASON_MAX, "out of memory");
	rc = sides[0] && sides[1] ? handshake(sides, why) : -ENOMEM;
	tls_destroy(sides[0]);
	tls_destroy(sides[1]);
	tls_context_close(tls_context);
	return rc;
}
