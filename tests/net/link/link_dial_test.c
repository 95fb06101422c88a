/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of dialling: two hosts link if either can reach the other, and keep one connection if both connect. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/link/link_dial.h"
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(link_dial, test)

/* Lets node_b dial node_a as usual, and node_a dial back ("in reverse") if it has no link after `first_reverse_ms`. */
static void prepare_reverse(uint32_t first_reverse_ms)
{
	prepare_both();
	set_address(&node_a.peers[0], &node_b.address);
	node_a.peers[0].dial = false;
	node_a.peers[0].reverse = true;
	node_a.config.first_reverse_ms = first_reverse_ms;
}

static unsigned count_unusual(const struct node *n)
{
	unsigned found = 0;

	for (unsigned i = 0; i < n->n_told; i++)
		found += n->told[i].kind == LINK_REFUSED && !n->told[i].usual;
	return found;
}

static bool both_up(void)
{
	return links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1);
}

/* ---- when a host dials ---- */

Test(link_dial, who_only_knocks_is_patient)
{
	struct link_peer peer = { .reverse = true, .addresses = { { .v4 = { .sin_family = AF_INET } }, { .v4 = { .sin_family = AF_INET } } } };
	struct dial d = { 0 };

	dial_begin(&d, &peer, 50, 1000);
	cr_expect_eq(d.at_ns, 1050);
	dial_again(&d, &peer, DIAL_FAILED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000, "its other address at once");
	cr_expect_eq(d.address, 1);
	dial_again(&d, &peer, DIAL_FAILED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000 + LINK_REVERSE_EVERY_MS * NS_PER_MS);
	cr_expect_eq(d.address, 0);
	dial_again(&d, &peer, DIAL_LOST, NS_PER_S, 1000);
	cr_expect_eq(d.at_ns, 1000 + LINK_REVERSE_AFTER_MS * NS_PER_MS, "the other side has dialled by then");
	for (uint64_t pause_s = 1; pause_s < 60; pause_s *= 2) {
		dial_again(&d, &peer, DIAL_DECLINED, 0, 1000);
		cr_expect_eq(d.at_ns, 1000 + pause_s * NS_PER_S);
	}
	dial_again(&d, &peer, DIAL_DECLINED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000 + 60 * NS_PER_S, "an agent that never takes it has a quiet log");
}

Test(link_dial, who_is_eager_knocks_as_soon_as_another_dials)
{
	struct link_peer peer = { .reverse = true, .eager = true, .addresses = { { .v4 = { .sin_family = AF_INET } } } };
	struct dial d = { 0 };

	dial_begin(&d, &peer, NS_PER_S, 1000);
	cr_expect_eq(d.at_ns, 1000);
	dial_again(&d, &peer, DIAL_LOST, NS_PER_S, 1000);
	cr_expect_eq(d.at_ns, 1000);
	dial_again(&d, &peer, DIAL_LOST, 1, 1000);
	cr_expect_gt(d.at_ns, 1000, "links that end at once keep no core busy");
	dial_again(&d, &peer, DIAL_DECLINED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000 + NS_PER_S, "the other side dials after all");
}

/* Even a short-lived link resets the back-off, because a voter that gets its vote back reconnects at once. */
Test(link_dial, who_was_there_for_a_moment_is_dialled_soon)
{
	struct link_peer peer = { .dial = true, .addresses = { { .v4 = { .sin_family = AF_INET } } } };
	struct dial d = { 0 };

	dial_begin(&d, &peer, 0, 1000);
	for (int i = 0; i < 20; i++)
		dial_again(&d, &peer, DIAL_FAILED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000 + NS_PER_S);
	dial_again(&d, &peer, DIAL_LOST, 1, 1000);
	cr_expect_leq(d.at_ns, 1000 + 100 * NS_PER_MS);
}

Test(link_dial, nobody_is_dialled_who_is_nowhere_or_dials_us)
{
	struct link_peer nowhere = { .dial = true, .reverse = true }, other = { .addresses = { { .v4 = { .sin_family = AF_INET } } } };
	struct dial d = { 0 };

	dial_begin(&d, &nowhere, 0, 1000);
	cr_expect_eq(d.at_ns, NEVER);
	dial_begin(&d, &other, 0, 1000);
	cr_expect_eq(d.at_ns, NEVER);
	dial_again(&d, &other, DIAL_LOST, NS_PER_S, 1000);
	cr_expect_eq(d.at_ns, NEVER);
}

/* ---- which host connects ---- */

EACH_ENGINE(who_waits_in_vain_connects_itself)
{
	struct sockaddr_in closed;

	prepare_reverse(0);
	bind_somewhere(&closed);
	set_address(&node_b.peers[0], &closed); /* node_b cannot reach node_a */
	begin_both(*engine);
	TURN_NODES_UNTIL(both_up());
	cr_expect_eq(count_unusual(&node_a), 0);
	cr_assert_eq(links_send(node_a.links, 2, a_frame, make_frame(8, 1)), 0);
	TURN_NODES_UNTIL(count_told(&node_b, LINK_FRAME) == 1);
	end_nodes();
}

EACH_ENGINE(who_is_connected_to_does_not_knock)
{
	prepare_reverse(200);
	begin_both(*engine);
	TURN_NODES_UNTIL(both_up());
	node_a.skew_ns = 10 * NS_PER_S;
	settle_nodes();
	cr_expect_eq(node_a.n_told + node_b.n_told, 2, "up once, and nothing else");
	end_nodes();
}

/* Whichever hello is read first, both hosts keep the same connection, and neither reports the other connection. */
EACH_ENGINE(connections_that_cross_become_one)
{
	for (unsigned turn = 0; turn < 40; turn++) {
		node_a.n_told = node_b.n_told = 0;
		prepare_reverse(0);
		begin_both(*engine);
		/* Run one host ahead of the other, by a different number of loop iterations each time. */
		for (unsigned i = 0; i < turn % 8; i++)
			turn_node(turn & 8 ? &node_a : &node_b, 0);
		TURN_NODES_UNTIL(both_up());
		settle_nodes();
		cr_expect(both_up());
		cr_expect_eq(count_told(&node_a, LINK_UP), 1, "turn %u", turn);
		cr_expect_eq(count_told(&node_b, LINK_UP), 1, "turn %u", turn);
		cr_expect_eq(count_told(&node_a, LINK_DOWN) + count_told(&node_b, LINK_DOWN), 0, "turn %u", turn);
		end_nodes();
		close(node_a.config.listen_fd);
		close(node_b.config.listen_fd);
	}
}

/* Both hosts dial at the same instant, so each accepts the other's connection and closes its own. */
Test(link_dial, eager_knocks_that_cross_do_not_cross_again)
{
	prepare_reverse(0);
	node_b.peers[0].dial = false;
	node_a.peers[0].eager = node_b.peers[0].eager = node_b.peers[0].reverse = true;
	begin_both(EPOLL);
	for (uint64_t ms = 1000; ms < 2000; ms += 50) {
		node_a.still_ns = node_b.still_ns = ms * NS_PER_MS;
		links_tick(node_a.links, node_a.still_ns);
		links_tick(node_b.links, node_b.still_ns);
		for (unsigned turn = 0; turn < 20; turn++)
			turn_node(turn % 4 == 0 || turn % 4 == 3 ? &node_a : &node_b, 0);
	}
	cr_expect(both_up());
	cr_expect_leq(count_told(&node_a, LINK_UP), 2);
	end_nodes();
}

/* node_a and its peer dial each other, and node_a refuses the peer. Returns the peer's end of node_a's connection. */
static int refuse_each_other(int listener)
{
	struct wire_hello hello = good_hello();
	int ours = -1, theirs = connect_bare(&node_a);

	TURN_NODES_UNTIL(ours >= 0 || (ours = accept(listener, NULL, NULL)) >= 0);
	read_hello(ours);
	write_hello(theirs, &hello);
	cr_assert_eq(read_hello(theirs).to, 0);
	close(theirs);
	return ours;
}

/* Both hosts dial, as when one host's configuration lists a voter that is an observer in the other's. */
Test(link_dial, of_two_that_dial_and_refuse_each_other_the_smaller_id_goes_first_each_time)
{
	struct wire_hello refusal = good_hello();
	struct sockaddr_in address;
	int listener = listen_somewhere(&address);

	refusal.to = 0;
	prepare_node(&node_a, 1);
	set_address(&node_a.peers[0], &address);
	node_a.peers[0].dial = true;
	node_a.still_ns = NS_PER_S;
	begin_node(&node_a, EPOLL);
	for (unsigned n = 1; n <= 5; n++) {
		int ours = refuse_each_other(listener);

		write_hello(ours, &refusal);
		TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) == 2 * n);
		close(ours);
		node_a.still_ns += 5 * NS_PER_MS;
	}
	cr_expect_eq(count_unusual(&node_a), 0);
	close(listener);
	end_nodes();
}

Test(link_dial, and_the_other_one_waits_for_that)
{
	struct link_peer peer = { .dial = true, .addresses = { { .v4 = { .sin_family = AF_INET } } } };
	struct dial d = { .yields = true };

	dial_begin(&d, &peer, 0, 1000);
	dial_again(&d, &peer, DIAL_CROSSED, 0, 1000);
	cr_expect_eq(d.at_ns, 1000 + LINK_REVERSE_EVERY_MS * NS_PER_MS);
}

EACH_ENGINE(knocks_in_vain_are_no_news_and_go_on)
{
	prepare_reverse(0);
	bind_somewhere(&node_a.peers[0].addresses[0].v4);
	begin_node(&node_a, *engine);
	for (unsigned i = 1; i <= 3; i++) {
		TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) == i);
		cr_expect(last_told(&node_a, LINK_REFUSED)->usual);
		cr_expect_leq(links_tick(node_a.links, node_now_ns(&node_a)), node_now_ns(&node_a) + LINK_REVERSE_EVERY_MS * NS_PER_MS);
		node_a.skew_ns += LINK_REVERSE_EVERY_MS * NS_PER_MS;
	}
	end_nodes();
}

/* A peer that declines a connection because it dials this host itself is not dialled again soon. */
EACH_ENGINE(a_peer_that_declines_is_let_alone)
{
	struct wire_hello hello = good_hello();
	int fd;

	prepare_reverse(0);
	begin_node(&node_a, *engine);
	turn_node(&node_a, 1);
	fd = accept(node_b.config.listen_fd, NULL, NULL);
	cr_assert_geq(fd, 0);
	cr_expect_eq(read_hello(fd).to, 2);
	hello.to = 0;
	write_hello(fd, &hello);
	close(fd);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) == 1);
	cr_expect(last_told(&node_a, LINK_REFUSED)->usual);
	node_a.skew_ns = 900 * NS_PER_MS;
	settle_nodes();
	cr_assert_eq(fcntl(node_b.config.listen_fd, F_SETFL, O_NONBLOCK), 0);
	cr_expect_lt(accept(node_b.config.listen_fd, NULL, NULL), 0, "for a while");

	/* The peer can still dial node_a as usual. */
	fd = connect_bare(&node_a);
	hello.to = 1;
	write_hello(fd, &hello);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2));
	end_nodes();
}

/* ---- which address a host dials ---- */

EACH_ENGINE(all_addresses_of_a_host_are_tried)
{
	struct sockaddr_in closed;

	prepare_both();
	bind_somewhere(&closed);
	set_address(&node_b.peers[0], &closed);
	node_b.peers[0].addresses[1].v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = closed.sin_port, .sin6_addr = IN6ADDR_LOOPBACK_INIT };
	node_b.peers[0].addresses[2].v4 = node_a.address;
	begin_both(*engine);
	TURN_NODES_UNTIL(both_up());
	cr_expect_eq(count_told(&node_b, LINK_REFUSED), 2);

	/* After a lost link, node_b first tries the address that worked. */
	links_drop(node_a.links, 2, "for a test");
	TURN_NODES_UNTIL(count_told(&node_b, LINK_UP) == 2);
	cr_expect_eq(count_told(&node_b, LINK_REFUSED), 2);
	end_nodes();
}

EACH_ENGINE(a_host_that_moved_is_found)
{
	union address addresses[ADDRESSES_MAX] = { 0 };

	prepare_both();
	memset(node_b.peers[0].addresses, 0, sizeof(node_b.peers[0].addresses)); /* no address is known yet */
	begin_both(*engine);
	settle_nodes();
	cr_expect_eq(links_tick(node_b.links, node_now_ns(&node_b)), NEVER);
	addresses[0].v4 = node_a.address;
	links_moved(node_b.links, 1, addresses);
	TURN_NODES_UNTIL(both_up());
	links_moved(node_b.links, 1, addresses);
	links_moved(node_b.links, 77, addresses);
	settle_nodes();
	cr_expect(both_up(), "a link that is up stays");
	end_nodes();
}

EACH_ENGINE(connections_are_taken_at_each_place)
{
	struct wire_hello hello = good_hello();
	int fd;

	prepare_node(&node_a, 1);
	begin_node(&node_a, *engine);
	cr_assert_eq(links_listen(node_a.links, listen_somewhere(&node_a.address)), 0);
	fd = connect_bare(&node_a);
	write_hello(fd, &hello);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2));
	end_nodes();
}
