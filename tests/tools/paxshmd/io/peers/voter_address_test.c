/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that voters' addresses survive encoding and decoding, and that malformed frames are rejected. */
#include "tools/paxshmd/io/peers/voter_address.h"

#include <criterion/criterion.h>

#include "lib/base/base.h"

static unsigned char frame[VOTER_ADDRESS_FRAME_MAX + 32];
static struct voter_address got;

static union address v4(uint16_t port)
{
	return (union address){
		.v4 = { .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = { htonl(0xc0000207) } }
	};
}

static union address v6(uint16_t port, uint32_t interface)
{
	return (union address){ .v6 = { .sin6_family = AF_INET6,
					.sin6_port = htons(port),
					.sin6_addr = IN6ADDR_LOOPBACK_INIT,
					.sin6_scope_id = interface } };
}

Test(voter_address, both_messages_are_read_back)
{
	const struct voter_address messages[] = {
		{ .kind = MSG_ADDRESS_WANTED, .host = 1023 },
		{ MSG_ADDRESS, 5, { v6(1, 0), v4(7400) } },
		{ MSG_ADDRESS, 5, { v6(1, 0), v6(2, 0), v6(3, 0), v6(4, 0) } },
	};

	for (unsigned i = 0; i < ARRAY_LEN(messages); i++) {
		cr_assert(voter_address_get(frame, voter_address_put(frame, &messages[i]), &got));
		cr_assert_eq(got.kind, messages[i].kind);
		cr_assert_eq(got.host, messages[i].host);
		cr_assert(addresses_same(got.addresses, messages[i].addresses));
	}
}

Test(voter_address, an_interface_of_this_machine_is_not_told)
{
	cr_assert(voter_address_get(
		frame, voter_address_put(frame, &(struct voter_address){ MSG_ADDRESS, 5, { v6(1, 2), v4(7400) } }),
		&got));
	cr_assert_eq(addresses_count(got.addresses), 1);
	cr_assert_eq(got.addresses[0].any.sa_family, AF_INET);
}

Test(voter_address, what_is_cut_too_long_or_another_message_is_refused)
{
	const size_t first = WIRE_HEADER + 3, each = 7;
	size_t len =
		voter_address_put(frame, &(struct voter_address){ MSG_ADDRESS, 5, { v4(1), v4(2), v4(3), v4(4) } });

	memcpy(frame + len, frame + first, each);
	for (size_t n = WIRE_HEADER; n <= len + each; n++)
		cr_assert_eq(voter_address_get(frame, n, &got), n >= first && n <= len && (n - first) % each == 0,
			     "%zu bytes", n);
	/* A flipped bit in the frame type, the kind, the IP version or the port makes the frame invalid. */
	for (const size_t *at = (const size_t[]){ WIRE_HEADER - 1, WIRE_HEADER, first, first + 1, 0 }; *at; at++) {
		frame[*at] ^= 1;
		cr_assert_not(voter_address_get(frame, len, &got), "byte %zu", *at);
		frame[*at] ^= 1;
	}
}
