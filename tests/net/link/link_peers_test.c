/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of hosts that the configuration does not list: a callback admits each connection, which then links as usual. */
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(link_peers, test)

static unsigned asked;
static bool welcome;

static bool admits(void *context, uint16_t host)
{
	cr_expect_eq(context, &node_a);
	cr_expect_eq(host, 2);
	asked++;
	return welcome;
}

EACH_ENGINE(a_host_that_is_no_peer_links_while_it_is_admitted)
{
	prepare_both();
	node_a.config.n_peers = 0;
	node_a.config.admits = admits;
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "not in this host's configuration");
	cr_expect_geq(asked, 1);

	welcome = true;
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	links_drop(node_a.links, 2, "for the test");
	TURN_NODES_UNTIL(count_told(&node_a, LINK_UP) == 2);

	welcome = false;
	links_drop(node_a.links, 2, "for the test");
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) >= 2);
	EXPECT_REASON(&node_a, LINK_REFUSED, "not in this host's configuration");
	cr_expect_not(links_is_up(node_a.links, 2));
	end_nodes();
}

Test(link_peers, a_guest_is_dialled_only_while_it_is_admitted)
{
	prepare_both();
	node_b.peers[0].dial = false;
	set_address(&node_a.peers[0], &node_b.address);
	node_a.peers[0].guest = true;
	node_a.config.admits = admits;
	welcome = true;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));

	welcome = false;
	links_drop(node_b.links, 1, "for the test");
	TURN_NODES_UNTIL(count_told(&node_a, LINK_DOWN));
	node_a.skew_ns += 10 * NS_PER_S;
	cr_expect_eq(links_tick(node_a.links, node_now_ns(&node_a)), NEVER,
		     "no connection is being made, and none is planned");
	end_nodes();
}

Test(link_peers, a_host_that_is_sought_becomes_a_guest)
{
	union address addresses[ADDRESSES_MAX] = { 0 };

	prepare_both();
	node_b.peers[0].dial = false;
	node_a.config.n_peers = 0;
	node_a.config.admits = admits;
	node_a.still_ns = NS_PER_S; /* stop the clock: the link must come up without a timer */
	welcome = true;
	begin_both(EPOLL);
	settle_nodes();
	addresses[0].v4 = node_b.address;
	links_seek(node_a.links, 2, addresses);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	cr_expect_geq(asked, 1);
	end_nodes();
}

static bool admits_any(void *context, uint16_t host)
{
	(void)context;
	return host;
}

/* Starts two hosts that do not list each other as peers, like two observers, and returns their addresses. */
static void begin_apart(union address ret_a[ADDRESSES_MAX], union address ret_b[ADDRESSES_MAX])
{
	prepare_both();
	node_a.config.n_peers = node_b.config.n_peers = 0;
	node_a.config.admits = node_b.config.admits = admits_any;
	begin_both(EPOLL);
	settle_nodes();
	ret_a[0].v4 = node_a.address;
	ret_b[0].v4 = node_b.address;
}

Test(link_peers, a_link_that_was_asked_for_once_is_not_made_again)
{
	union address a[ADDRESSES_MAX] = { 0 }, b[ADDRESSES_MAX] = { 0 };

	begin_apart(a, b);
	links_connect_once(node_a.links, 2, b);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	links_drop(node_b.links, 1, "for the test");
	TURN_NODES_UNTIL(count_told(&node_a, LINK_DOWN));
	node_a.skew_ns += 10 * NS_PER_S;
	settle_nodes();
	cr_expect_eq(count_told(&node_a, LINK_UP), 1);
	links_connect_once(node_a.links, 2, b);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2));
	end_nodes();
}

Test(link_peers, two_hosts_that_connect_once_at_the_same_time_keep_one_link)
{
	union address a[ADDRESSES_MAX] = { 0 }, b[ADDRESSES_MAX] = { 0 };

	begin_apart(a, b);
	links_connect_once(node_a.links, 2, b);
	links_connect_once(node_b.links, 1, a);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	settle_nodes();
	cr_expect(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	end_nodes();
}

Test(link_peers, a_host_that_stops_its_reverse_connects_waits)
{
	prepare_both();
	node_b.peers[0].dial = false;
	node_b.peers[0].reverse = true;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_b.links, 1));
	links_drop(node_b.links, 1, "for the test");
	links_stop_reverse_connect(node_b.links, 1);
	TURN_NODES_UNTIL(count_told(&node_b, LINK_DOWN));
	for (int i = 0; i < 1000; i++) { /* run for longer than node_b's reconnect delay of a second */
		turn_node(&node_a, 1);
		turn_node(&node_b, 1);
	}
	cr_expect_eq(count_told(&node_b, LINK_UP), 1);
	end_nodes();
}

Test(link_peers, nobody_is_asked_about_a_host_of_another_cluster)
{
	asked = 0;
	prepare_both();
	node_a.config.n_peers = 0;
	node_a.config.admits = admits;
	node_b.config.hello.cluster_id++;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED));
	cr_expect_eq(asked, 0);
	end_nodes();
}
