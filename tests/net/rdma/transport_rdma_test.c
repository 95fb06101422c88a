/* SPDX-License-Identifier: Apache-2.0 */
/* transport_rdma: tests that links switch to RDMA and back without losing, duplicating or delaying a frame. It uses
 * fake_verbs. */
#include <unistd.h>

#include "lib/base/base.h"
#include "net/rdma/verbs.h"
#include "tests/net/fake_verbs.h"
#include "tests/net/link_node.h"

#if __has_include(<infiniband/verbs.h>)

#define MANY 100u /* frames each way */

static void begin_with_rdma(void)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	node_a.config.keys.n = node_b.config.keys.n = 1;
	begin_both(EPOLL);
}

static unsigned ways(const struct node *n, bool rdma)
{
	unsigned found = 0;

	for (unsigned i = 0; i < n->n_told; i++)
		found += n->told[i].kind == LINK_TRANSPORT && n->told[i].rdma == rdma;
	return found;
}

static void change_over(void)
{
	TURN_NODES_UNTIL(ways(&node_a, true) && ways(&node_b, true));
}

static uint64_t sent_hashes[2][MANY];
static unsigned n_sent[2];

static size_t length_of(unsigned i)
{
	return i % 50 == 49 ? 300000 : i % 7 * 700;
}

/* Sends one frame in each direction, if the link is up. */
static void send_both(void)
{
	struct node *nodes[] = { &node_a, &node_b };

	for (unsigned i = 0; i < 2; i++) {
		size_t len = make_frame(length_of(n_sent[i]), n_sent[i] * 2 + i);

		if (n_sent[i] == MANY || links_send(nodes[i]->links, (uint16_t)(2 - i), a_frame, len) < 0)
			continue;
		sent_hashes[i][n_sent[i]++] = hash_bytes(0, a_frame, len);
	}
}

/* Asserts that `to` has received every frame that was sent, once and in order. */
static void expect_all(const struct node *to, unsigned from, const char *when)
{
	unsigned n = 0;

	for (unsigned i = 0; i < to->n_told; i++)
		if (to->told[i].kind == LINK_FRAME) {
			cr_assert_lt(n, n_sent[from], "%s: more than were sent", when);
			cr_assert_eq(to->told[i].hash, sent_hashes[from][n], "%s: frame %u", when, n);
			n++;
		}
	cr_assert_eq(n, n_sent[from], "%s: %u of %u frames", when, n, n_sent[from]);
}

static void send_one_to_a(void)
{
	cr_assert_eq(links_send(node_b.links, 1, a_frame, make_frame(8, 1)), 0);
	links_flush(node_b.links);
}

static unsigned frames(const struct node *n)
{
	return count_told(n, LINK_FRAME);
}

/* Runs one loop iteration of both nodes, and advances their clocks by an extra millisecond to save real time. */
static void turn_both(void)
{
	turn_node(&node_a, 0);
	turn_node(&node_b, 0);
	node_a.skew_ns += NS_PER_MS;
	node_b.skew_ns += NS_PER_MS;
}

static void finish(void)
{
	for (unsigned i = 0; i < 20000 && (frames(&node_a) < n_sent[1] || frames(&node_b) < n_sent[0]); i++)
		turn_both();
}

/* ---- tests ---- */

Test(transport_rdma, a_link_goes_by_rdma_soon_after_it_is_up)
{
	begin_with_rdma();
	change_over();
	for (unsigned i = 0; i < MANY; i++) {
		send_both();
		turn_both();
	}
	finish();
	expect_all(&node_a, 1, "by RDMA");
	expect_all(&node_b, 0, "by RDMA");
	cr_expect_gt(fake_verbs.messages, 2 * MANY);
	cr_expect_eq(count_told(&node_a, LINK_DOWN) + count_told(&node_b, LINK_DOWN), 0);
	end_nodes();
	cr_expect_eq(fake_verbs.devices, 0);
	cr_expect_eq(fake_verbs.pinned, 0);
}

/* If links_tick() finds a frame, it must keep the event loop from sleeping, so that the agent handles the frame.
 * Nothing else would wake it: the completion channel does not report what arrived before it was armed. */
Test(transport_rdma, nobody_sleeps_on_a_frame_that_a_tick_has_found)
{
	uint64_t now_ns;

	begin_with_rdma();
	change_over();
	settle_nodes();
	now_ns = node_now_ns(&node_a);
	cr_assert_gt(links_tick(node_a.links, now_ns), now_ns, "nothing is due");
	send_one_to_a();
	cr_expect_leq(links_tick(node_a.links, now_ns), now_ns);
	cr_expect_eq(frames(&node_a), 1);
	cr_expect_gt(links_tick(node_a.links, now_ns), now_ns, "for one turn");
	end_nodes();
}

static void on_bell(void *context, const struct loop_event *event)
{
	++*(unsigned *)context;
	links_event(node_a.links, event, node_now_ns(&node_a));
}

Test(transport_rdma, a_frame_is_handed_out_before_the_bell_is_read_and_the_bell_rings_again)
{
	unsigned read, rung = 0;

	begin_with_rdma();
	change_over();
	settle_nodes();
	for (unsigned n = 1; n <= 2; n++) {
		(void)links_sleep(node_a.links, NEVER);
		read = fake_verbs.events_read;
		send_one_to_a();
		cr_assert_eq(loop_turn(node_a.loop, 0, on_bell, &rung), 0);
		cr_assert_eq(frames(&node_a), n);
		cr_expect_eq(fake_verbs.events_read, read);
		links_flush(node_a.links);
		cr_assert_eq(loop_turn(node_a.loop, 0, on_bell, &rung), 0);
		cr_expect_eq(rung, n, "it is silent behind a flush");
	}
	end_nodes();
}

Test(transport_rdma, polling_delivers_a_frame_without_a_turn_of_the_loop)
{
	begin_with_rdma();
	change_over();
	links_poll(node_a.links);
	cr_expect_eq(frames(&node_a), 0);
	send_one_to_a();
	links_poll(node_a.links);
	cr_expect_eq(frames(&node_a), 1);
	end_nodes();
}

/* Cuts RDMA after n messages. The link must continue over TCP; it may go down only if it was just switching to RDMA. */
static void cut_after(unsigned n, bool report, bool acks_lost)
{
	char when[80];
	unsigned downs;

	snprintf(when, sizeof(when), "cut after %u messages%s%s", n, report ? ", reported" : "",
		 acks_lost ? ", acknowledgement lost" : "");
	memset(n_sent, 0, sizeof(n_sent));
	node_a = node_b = (struct node){ 0 };
	begin_with_rdma();
	fake_verbs.cut_after = n;
	fake_verbs.report = report;
	fake_verbs.acks_lost = acks_lost;
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	for (unsigned i = 0; i < 110; i++) {
		send_both();
		turn_both();
	}
	downs = count_told(&node_a, LINK_DOWN) + count_told(&node_b, LINK_DOWN);
	cr_assert(downs == 0 || n < 6, "%s: %s", when,
		  downs ? last_told(count_told(&node_a, LINK_DOWN) ? &node_a : &node_b, LINK_DOWN)->reason : "");
	if (!downs) {
		finish();
		expect_all(&node_a, 1, when);
		expect_all(&node_b, 0, when);
	}
	end_nodes();
	close(node_a.config.listen_fd);
	close(node_b.config.listen_fd);
	cr_assert_eq(fake_verbs.devices, 0, "%s", when);
}

Test(transport_rdma, no_frame_is_lost_or_doubled_when_rdma_fails_at_any_message)
{
	for (unsigned n = 0; n < 120; n += n < 12 ? 1 : 9)
		for (unsigned how = 0; how < 4; how++)
			cut_after(n, how & 1, how & 2);
}

static void pass(unsigned ms)
{
	for (unsigned i = 0; i < ms; i++)
		turn_both();
}

Test(transport_rdma, a_link_returns_to_rdma_within_a_minute_of_mending)
{
	begin_with_rdma();
	change_over();
	fake_verbs.cut_after = 0;
	send_both();
	pass(30000); /* the link retries RDMA several times in vain */
	cr_expect_eq(ways(&node_b, true), 1);
	fake_verbs.cut_after = UINT64_MAX;
	pass(60000);
	cr_expect_eq(ways(&node_a, true), 2);
	cr_expect_eq(ways(&node_b, true), 2);
	send_both();
	finish();
	expect_all(&node_a, 1, "mended");
	expect_all(&node_b, 0, "mended");
	cr_expect_eq(count_told(&node_a, LINK_DOWN), 0);
	cr_expect_leq(ways(&node_b, false), 2, "each reason is told once");
	end_nodes();
}

/* A silent failure of RDMA may delay a lock operation by at most 200 ms. */
Test(transport_rdma, a_way_that_is_cut_in_silence_is_left_within_200_ms)
{
	begin_with_rdma();
	change_over();
	pass(1000);
	fake_verbs.cut_after = 0;
	send_both();
	pass(200);
	expect_all(&node_a, 1, "cut");
	expect_all(&node_b, 0, "cut");
	cr_expect_eq(ways(&node_a, false), 1);
	EXPECT_REASON(&node_a, LINK_TRANSPORT, "");
	end_nodes();
}

Test(transport_rdma, a_port_that_is_down_is_left_at_once)
{
	begin_with_rdma();
	change_over();
	fake_verbs_port_down();
	pass(3);
	cr_expect_eq(ways(&node_a, false), 1);
	cr_expect_eq(ways(&node_b, false), 1);
	EXPECT_REASON(&node_a, LINK_TRANSPORT, "port is down");
	cr_expect_eq(fake_verbs.devices, 0, "it is closed, so that it can be removed");
	end_nodes();
}

/* Some drivers block the removal of a device until all users have closed it, and send them no event. */
Test(transport_rdma, a_device_that_is_removed_is_closed_and_used_again_when_it_is_back)
{
	begin_with_rdma();
	change_over();
	fake_verbs_remove(true);
	for (unsigned i = 0; i < MANY; i++) {
		send_both();
		pass(20);
	}
	expect_all(&node_a, 1, "removed");
	expect_all(&node_b, 0, "removed");
	cr_expect_eq(fake_verbs.devices, 0, "the removal waits for that");
	EXPECT_REASON(&node_a, LINK_TRANSPORT, "");
	pass(60000);
	fake_verbs_remove(false);
	pass(60000);
	cr_expect_eq(ways(&node_a, true), 2);
	cr_expect_eq(ways(&node_b, true), 2);
	cr_expect_eq(count_told(&node_a, LINK_DOWN), 0);
	end_nodes();
}

Test(transport_rdma, without_memory_that_can_be_pinned_a_link_goes_by_tcp_and_says_so_once)
{
	begin_with_rdma();
	fake_verbs.no_memory = true;
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	send_both();
	pass(20000);
	expect_all(&node_a, 1, "no memory");
	cr_expect_eq(ways(&node_b, false), 1);
	EXPECT_REASON(&node_b, LINK_TRANSPORT, "limit of locked memory");
	end_nodes();
}

Test(transport_rdma, hosts_without_a_device_say_so_once_whichever_side_dials)
{
	if (verbs_exist())
		cr_skip_test("this machine has an RDMA device");
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	node_a.config.keys.n = node_b.config.keys.n = 1;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	pass(5000);
	links_drop(node_b.links, 1, "the test wants another one");
	TURN_NODES_UNTIL(count_told(&node_a, LINK_UP) == 2 && count_told(&node_b, LINK_UP) == 2);
	pass(10000);
	cr_assert_eq(count_told(&node_a, LINK_TRANSPORT), 1);
	cr_assert_eq(count_told(&node_b, LINK_TRANSPORT), 1);
	EXPECT_REASON(&node_a, LINK_TRANSPORT, "no RDMA device");
	EXPECT_REASON(&node_b, LINK_TRANSPORT, "no RDMA device");
	end_nodes();
}

Test(transport_rdma, a_host_that_wants_no_rdma_gets_none)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.keys.n = node_b.config.keys.n = 1;
	node_b.config.rdma = LINK_RDMA_AUTO;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(ways(&node_b, false));
	EXPECT_REASON(&node_b, LINK_TRANSPORT, "the peer has no RDMA device");
	pass(60000);
	cr_expect_eq(fake_verbs.opened, 1, "to open a device takes milliseconds, in which locks wait");
	cr_expect_eq(count_told(&node_a, LINK_TRANSPORT), 0);
	cr_expect(links_is_up(node_a.links, 2));
	end_nodes();
}

Test(transport_rdma, a_plain_link_stays_with_tcp)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	pass(5000);
	cr_expect_eq(count_told(&node_a, LINK_TRANSPORT) + count_told(&node_b, LINK_TRANSPORT), 0);
	cr_expect_eq(fake_verbs.devices, 0);
	end_nodes();
}

Test(transport_rdma, a_plain_link_goes_by_rdma_where_both_sides_are_told_that_it_may)
{
	fake_verbs_use();
	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_PLAIN_TOO;
	begin_both(EPOLL);
	change_over();
	cr_expect_not(last_told(&node_a, LINK_UP)->encrypted);
	send_one_to_a();
	links_poll(node_a.links);
	cr_expect_eq(frames(&node_a), 1);
	end_nodes();
}

#else

Test(transport_rdma, needs_the_headers_of_libibverbs)
{
}

#endif
