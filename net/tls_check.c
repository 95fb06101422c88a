/* SPDX-License-Identifier: Apache-2.0 */
#include "tls_check.h"

#include <errno.h>

#include "../lib/base.h"
#include "stream.h"

#define FLIGHTS_MAX 6 /* five with a HelloRetryRequest */

/* Returns 0, or -errno and `why`. */
static int handshake(struct seal *sides[2], char why[SEAL_REASON_MAX])
{
	struct stream_buffer flight = { 0 };
	unsigned char nothing[SEAL_READ_MAX];
	int rc = 0;

	for (unsigned i = 0; i < FLIGHTS_MAX && !rc; i++) {
		struct stream_buffer answer = { 0 };
		struct seal *side = sides[i % 2];

		seal_take(side, flight.bytes, flight.len);
		rc = seal_read(side, nothing, sizeof(nothing), &answer);
		if (rc)
			snprintf(why, SEAL_REASON_MAX, "%s", seal_reason(side));
		stream_release(&flight);
		flight = answer;
	}
	stream_release(&flight);
	return rc;
}

int tls_check(char why[SEAL_REASON_MAX])
{
	static const struct seal_keys keys = { .n = 1 };
	struct sealer *sealer;
	struct seal *sides[2];
	int rc = sealer_open(&sealer, &keys, 1, 1, why);

	if (rc)
		return rc;
	sides[0] = seal_dial(sealer, 1, SEAL_SHA256);
	sides[1] = seal_answer(sealer);
	snprintf(why, SEAL_REASON_MAX, "out of memory");
	rc = sides[0] && sides[1] ? handshake(sides, why) : -ENOMEM;
	seal_free(sides[0]);
	seal_free(sides[1]);
	sealer_close(sealer);
	return rc;
}
