/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of frames on encrypted links. */
#define _GNU_SOURCE
#include <sys/socket.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(framing, test)

EACH_ENGINE(links_with_a_key_are_sealed_and_carry_frames_of_every_size)
{
	static const size_t sizes[] = { 0, 8, 200, 16384, 40000, WIRE_FRAME_MAX - WIRE_HEADER };
	uint64_t hashes[ARRAY_LEN(sizes)];
	unsigned seen = 0;

	prepare_both();
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'k', false);
	begin_both(*engine);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	cr_expect(last_told(&node_a, LINK_UP)->encrypted);
	cr_expect(last_told(&node_b, LINK_UP)->encrypted);
	for (unsigned i = 0; i < ARRAY_LEN(sizes); i++) {
		size_t len = make_frame(sizes[i], i);

		hashes[i] = hash_bytes(0, a_frame, len);
		cr_assert_eq(links_send(node_a.links, 2, a_frame, len), 0);
		cr_assert_eq(links_send(node_b.links, 1, a_frame, len), 0);
	}
	TURN_NODES_UNTIL(count_told(&node_a, LINK_FRAME) == ARRAY_LEN(sizes) &&
			 count_told(&node_b, LINK_FRAME) == ARRAY_LEN(sizes));
	for (unsigned i = 0; i < node_a.n_told; i++)
		if (node_a.told[i].kind == LINK_FRAME)
			cr_expect_eq(node_a.told[i].hash, hashes[seen++]);
	cr_expect_eq(count_told(&node_a, LINK_REFUSED) + count_told(&node_b, LINK_REFUSED), 0);
	end_nodes();
}

EACH_ENGINE(a_sealed_link_that_is_dropped_hears_nothing_more_and_comes_back)
{
	prepare_both();
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'k', false);
	begin_both(*engine);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	node_a.drop_at_frame = "for a test";
	for (int i = 0; i < 3; i++)
		cr_assert_eq(links_send(node_b.links, 1, a_frame, make_frame(8, 1)), 0);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_UP) == 2 && count_told(&node_b, LINK_UP) == 2);
	cr_expect_eq(count_told(&node_a, LINK_FRAME), 1);
	end_nodes();
}

Test(framing, the_refusal_of_an_encrypted_hello_gives_its_reason)
{
	prepare_both();
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'k', false);
	node_a.config.hello.voters_id++;
	node_a.config.settings.rows = 1;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "the peer has locks = 0, this host has 1");
	EXPECT_REASON(&node_b, LINK_REFUSED, "the peer has locks = 1, this host has 0");
	end_nodes();
}
