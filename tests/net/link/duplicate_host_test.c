/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of two hosts with one id: a clone cannot take over a running host's link, but a rebooted host gets a link. */
#include <unistd.h>

#include "tests/net/link_node.h"

#define NEWCOMER 41

static uint64_t registered_nonce;
static unsigned probes;
static int first; /* the socket that plays the linked host; node_b is a newcomer with the same id */

static bool is_registered(void *context, const struct wire_hello *hello)
{
	(void)context;
	return hello->nonce == registered_nonce;
}

static void probe(void *context, uint16_t host)
{
	const struct node *n = context;

	probes++;
	cr_expect_eq(links_send(n->links, host, a_frame, make_frame(8, 1)), 0);
}

/* Links node_a to a socket that plays host 2, then starts node_b with the same id. Both clocks are stopped. */
static void begin(void)
{
	node_a.config.is_registered = is_registered;
	node_a.config.probe = probe;
	node_a.still_ns = node_b.still_ns = loop_now_ns();
	first = begin_with_bare_peer(EPOLL);
	prepare_node(&node_b, 2);
	node_b.config.hello.nonce = NEWCOMER;
	set_address(&node_b.peers[0], &node_a.address);
	begin_node(&node_b, EPOLL);
}

TestSuite(duplicate_host, .init = begin, .fini = end_nodes, .timeout = 60);

static void expect_newcomer_linked(void)
{
	TURN_NODES_UNTIL(links_is_up(node_b.links, 1));
	cr_expect_eq(last_told(&node_a, LINK_UP)->hello.nonce, NEWCOMER);
	cr_expect_eq(count_told(&node_a, LINK_REFUSED) + count_told(&node_b, LINK_REFUSED), 0);
}

Test(duplicate_host, a_host_that_answers_keeps_its_link_and_both_sides_name_the_cause)
{
	TURN_NODES_UNTIL(probes == 1);
	write_all(first, a_frame, make_frame(8, 2));
	TURN_NODES_UNTIL(count_told(&node_a, LINK_FRAME));
	node_a.still_ns += NS_PER_S;
	TURN_NODES_UNTIL(count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "two machines have host id 2");
	EXPECT_REASON(&node_b, LINK_REFUSED, "another machine that has this host's id");
	cr_expect_eq(count_told(&node_a, LINK_DOWN), 0);
}

Test(duplicate_host, a_link_that_ends_is_replaced_at_once)
{
	TURN_NODES_UNTIL(probes == 1);
	close(first);
	expect_newcomer_linked();
}

Test(duplicate_host, a_link_that_stays_silent_is_replaced)
{
	TURN_NODES_UNTIL(probes == 1);
	settle_nodes();
	cr_expect_not(links_is_up(node_b.links, 1));
	node_a.still_ns += NS_PER_S;
	expect_newcomer_linked();
}

Test(duplicate_host, the_registered_nonce_needs_no_probe)
{
	registered_nonce = NEWCOMER;
	expect_newcomer_linked();
	cr_expect_eq(probes, 0);
}
