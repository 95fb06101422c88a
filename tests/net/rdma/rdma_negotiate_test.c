/* SPDX-License-Identifier: Apache-2.0 */
/* rdma_negotiate: tests which links get RDMA, and which reason is reported for the others. It uses fake_verbs. */
#include <unistd.h>

#include "lib/base/base.h"
#include "net/link/link.h"
#include "tests/net/fake_verbs.h"
#include "tests/net/link_node.h"
#include "tools/paxshmd/agent.h"

#if __has_include(<infiniband/verbs.h>)

#define HOSTS 201u /* the first host is the leader, the last another voter, the rest are observers */
#define PINNED_MAX (64u << 20)
#define PAIR (512u << 10)
#define TURN_NS (NS_PER_MS / 10)
#define TURNS_MAX 20000u

struct end {
	struct loop *loop;
	struct links *links;
	unsigned rdma, tcp; /* how many of its links reported RDMA, and how many TCP */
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

static void open_end(unsigned i, struct link_config config)
{
	config.hello =
		(struct wire_hello){ .cluster_id = 1, .voters_id = 1, .from = (uint16_t)(1 + i), .nonce = 1 + i };
	config.keys = (struct tls_keys){ .n = 1, .key = { "theirs" } };
	config.rdma = LINK_RDMA_AUTO;
	cr_assert_eq(loop_open(&ends[i].loop, LOOP_EPOLL, NULL), 0);
	cr_assert_eq(links_open(&ends[i].links, ends[i].loop, &config, on_end, &ends[i]), 0);
}

static void close_ends(unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		links_close(ends[i].links);
		loop_close(ends[i].loop);
	}
	cr_expect_eq(fake_verbs.pinned, 0);
}

/* Runs until the hosts from `from` up to `to` know whether their link to the leader uses RDMA or TCP. */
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
	open_end(0, (struct link_config){ .listen_fd = fd, .peers = peers, .n_peers = HOSTS - 1 });
	for (unsigned i = 1; i < HOSTS; i++)
		open_end(i, (struct link_config){ .listen_fd = -1, .peers = &leader, .n_peers = 1 });
	settle(1, HOSTS - 1);
	settle(HOSTS - 1, HOSTS);
	cr_expect_eq(ends[HOSTS - 1].rdma, 1, "the other voter");
	cr_expect_leq(fake_verbs.most, PINNED_MAX);
	cr_expect_geq(fake_verbs.most, PINNED_MAX - 8 * PAIR, "it uses what it may");
	close_ends(HOSTS);
	close(fd);
}

static bool admit_all(void *context, uint16_t host)
{
	(void)context, (void)host;
	return true;
}

static size_t answer_nothing(void *context, const unsigned char *frame, size_t len, unsigned char ret[LINK_QUERY_MAX])
{
	(void)context, (void)frame, (void)len, (void)ret;
	return 0;
}

/* Connects hosts that no configuration lists to the first host, one after another. Returns how many links use RDMA. */
static unsigned link_one_by_one(struct link_config first, unsigned hosts)
{
	struct link_peer peer = { .host = 1, .dial = true };
	unsigned by_rdma = 0;

	fake_verbs_use();
	first.listen_fd = listen_somewhere(&peer.addresses[0].v4);
	first.admits = admit_all;
	open_end(0, first);
	for (unsigned i = 1; i <= hosts; i++) {
		open_end(i, (struct link_config){ .listen_fd = -1, .peers = &peer, .n_peers = 1 });
		settle(i, i + 1);
		by_rdma += ends[i].rdma;
	}
	close_ends(1 + hosts);
	close(first.listen_fd);
	return by_rdma;
}

Test(rdma_negotiate, the_voter_of_a_pool_has_rdma_for_120_guests_that_join_one_by_one)
{
	cr_expect_geq(link_one_by_one((struct link_config){ .answer = answer_nothing }, 130), 120);
	cr_expect_leq(fake_verbs.most, PINNED_MAX);
}

/* The relay is a guest of a pool: it lists only the voter as a peer, and has smaller RDMA queues than the voter. */
Test(rdma_negotiate, a_relay_has_rdma_for_its_group_and_its_hand_offs)
{
	const struct link_peer voter = { .host = HOSTS };
	unsigned by_rdma =
		link_one_by_one((struct link_config){ .answer = answer_nothing, .peers = &voter, .n_peers = 1 }, 70);

	cr_expect_geq(by_rdma, RELAY_GROUP_MAX + HANDOFF_LINKS_MAX);
	cr_expect_lt(by_rdma, 70);
}

/* After a TCP reset, the kernel still delivers the data received before it, but no longer tells the peer's address. */
Test(rdma_negotiate, a_host_that_ends_behind_its_offer_is_not_said_to_have_another_address)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	node_a.config.keys.n = node_b.config.keys.n = 1;
	begin_both(EPOLL); /* not io_uring, which would read bytes that must stay unread */
	for (unsigned turns = 0; !fake_verbs.devices; turns++) {
		cr_assert_lt(turns, TURNS_MAX);
		turn_node(&node_a, 1);
		turn_node(&node_b, 1);
	}
	/* node_a has not yet read node_b's RDMA endpoint. Close node_b with unread bytes, to cause a TCP reset. */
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
