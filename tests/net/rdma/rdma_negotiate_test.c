/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_negotiate: which links go by RDMA, and what is said of the others. The device is a fake one. */
#include <unistd.h>

#include "lib/base/base.h"
#include "net/link/link.h"
#include "tests/net/fake_verbs.h"
#include "tests/net/link_node.h"

#if __has_include(<infiniband/verbs.h>)

#define HOSTS 201u /* with the leader, which is the first, and another voter, the last */
#define PINNED_MAX (64u << 20)
#define PAIR (512u << 10)
#define TURN_NS (NS_PER_MS / 10)
#define TURNS_MAX 20000u

struct end {
	struct loop *loop;
	struct links *links;
	unsigned rdma, tcp; /* so many links, as it was told */
};

static struct end ends[HOSTS];
static uint64_t now_ns = NS_PER_S;

static void on_end(void *context, const struct link_event *event)
{
	struct end *e = context;

	e->rdma += event->kind == LINK_TRANSPORT && event->rdma;
	e->tcp += event->kind == LINK_TRANSPORT && !event->rdma;
}

static void on_loop(void *context, const struct loop_event *event)
{
	links_event(((struct end *)context)->links, event, now_ns);
}

static void turn(struct end *e)
{
	links_tick(e->links, now_ns);
	links_flush(e->links);
	cr_assert_eq(loop_turn(e->loop, 0, on_loop, e), 0);
}

static void open_end(unsigned i, int listen_fd, const struct link_peer *peers, unsigned n_peers)
{
	struct link_config config = {
		.hello = { .cluster_id = 1, .voters_id = 1, .from = (uint16_t)(1 + i), .nonce = 1 + i },
		.peers = peers,
		.n_peers = n_peers,
		.listen_fd = listen_fd,
		.keys = { .n = 1, .key = { "theirs" } },
		.rdma = LINK_RDMA_AUTO,
	};

	cr_assert_eq(loop_open(&ends[i].loop, LOOP_EPOLL, NULL), 0);
	cr_assert_eq(links_open(&ends[i].links, ends[i].loop, &config, on_end, &ends[i]), 0);
}

/* Until each of these hosts knows by what its link to the leader goes. */
static void settle(unsigned from, unsigned to)
{
	unsigned known = 0;

	for (unsigned turns = 0; known < to - from; turns++, now_ns += TURN_NS) {
		cr_assert_lt(turns, TURNS_MAX, "%u of %u", known, to - from);
		turn(&ends[0]);
		known = 0;
		for (unsigned i = from; i < to; i++) {
			if (!ends[i].rdma && !ends[i].tcp)
				turn(&ends[i]);
			known += ends[i].rdma || ends[i].tcp;
		}
	}
}

Test(rdma_negotiate, a_leader_pins_no_more_than_it_may_and_leaves_room_for_voters)
{
	static struct link_peer peers[HOSTS - 1];
	struct link_peer leader = { .host = 1, .dial = true };
	int fd = listen_somewhere(&leader.addresses[0].v4);

	fake_verbs_use();
	for (unsigned i = 0; i < HOSTS - 1; i++)
		peers[i] = (struct link_peer){ .host = (uint16_t)(2 + i), .reverse = i == HOSTS - 2 };
	open_end(0, fd, peers, HOSTS - 1);
	for (unsigned i = 1; i < HOSTS; i++)
		open_end(i, -1, &leader, 1);
	settle(1, HOSTS - 1);
	settle(HOSTS - 1, HOSTS);
	cr_expect_eq(ends[HOSTS - 1].rdma, 1, "the other voter");
	cr_expect_leq(fake_verbs.most, PINNED_MAX);
	cr_expect_geq(fake_verbs.most, PINNED_MAX - 8 * PAIR, "it uses what it may");
	for (unsigned i = 0; i < HOSTS; i++) {
		links_close(ends[i].links);
		loop_close(ends[i].loop);
	}
	cr_expect_eq(fake_verbs.pinned, 0);
	close(fd);
}

/* The kernel still hands out what came before a connection was reset, but does not say any more who sent it. */
Test(rdma_negotiate, a_host_that_ends_behind_its_offer_is_not_said_to_have_another_address)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	node_a.config.keys.n = node_b.config.keys.n = 1;
	begin_both(EPOLL); /* a ring would read what the test leaves unread */
	for (unsigned turns = 0; !fake_verbs.devices; turns++) {
		cr_assert_lt(turns, TURNS_MAX);
		turn_node(&node_a, 1);
		turn_node(&node_b, 1);
	}
	/* Its card is sent, and not read yet. A socket that is closed with unread bytes resets its connection. */
	cr_assert_eq(links_send(node_a.links, 2, a_frame, make_frame(8, 1)), 0);
	links_flush(node_a.links);
	links_close(node_b.links);
	node_b.links = NULL;
	TURN_NODES_UNTIL(count_told(&node_a, LINK_DOWN));
	cr_expect_eq(count_told(&node_a, LINK_TRANSPORT), 1);
	EXPECT_REASON(&node_a, LINK_TRANSPORT, "the TCP connection has ended");
	end_nodes();
	cr_expect_eq(fake_verbs.pinned, 0);
}

#else

Test(rdma_negotiate, needs_the_headers_of_libibverbs)
{
}

#endif
