/* SPDX-License-Identifier: Apache-2.0 */
/* verbs_port: tests that a link uses the RDMA port that has its address, over Ethernet and InfiniBand (fake_verbs). */
#include "tests/net/fake_verbs.h"
#include "tests/net/link_node.h"

#if __has_include(<infiniband/verbs.h>)
#include "net/rdma/verbs_internal.h"

static void use_infiniband(void)
{
	fake_verbs_use();
	fake_verbs.infiniband = true;
	fake_verbs.lid = 17;
	fake_verbs.partition = 0x12;
	fake_verbs.keys[0] = 0xffff;
	fake_verbs.keys[1] = 0x0012;
	fake_verbs.keys[2] = 0x8012;
}

/* Connects two nodes, and returns whether their link uses RDMA. */
static bool link_both(void)
{
	bool rdma;

	prepare_both();
	node_a.config.rdma = node_b.config.rdma = LINK_RDMA_AUTO;
	node_a.config.keys.n = node_b.config.keys.n = 1;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(count_told(&node_b, LINK_TRANSPORT));
	rdma = last_told(&node_b, LINK_TRANSPORT)->rdma;
	cr_expect(links_is_up(node_b.links, 1));
	end_nodes();
	return rdma;
}

Test(verbs_port, over_ethernet_packets_are_routed_by_gid)
{
	fake_verbs_use();
	cr_assert(link_both());
	cr_expect(fake_verbs.path.routed);
	cr_expect_eq(fake_verbs.path.gid_index, 1);
}

Test(verbs_port, over_infiniband_they_go_to_a_lid_in_the_partition_of_the_address)
{
	use_infiniband();
	cr_assert(link_both());
	cr_expect_not(fake_verbs.path.routed);
	cr_expect_eq(fake_verbs.path.port, 2);
	cr_expect_eq(fake_verbs.path.lid, 17);
	cr_expect_eq(fake_verbs.path.key_index, 2, "as a full member");
	cr_expect_eq(fake_verbs.ipoib_asked, fake_verbs.opened, "not for each pair: it may wait");
}

Test(verbs_port, a_virtual_function_with_limited_membership_gets_what_it_needs)
{
	use_infiniband();
	fake_verbs.keys[2] = 0;
	fake_verbs.needs_route = true;
	cr_assert(link_both());
	cr_expect(fake_verbs.path.routed);
	cr_expect_eq(fake_verbs.path.key_index, 1);
}

Test(verbs_port, a_port_without_a_lid_is_not_used)
{
	use_infiniband();
	fake_verbs.lid = 0;
	cr_expect_not(link_both());
}

Test(verbs_port, a_port_outside_the_partition_is_not_used)
{
	use_infiniband();
	fake_verbs.partition = 0x13;
	cr_expect_not(link_both());
}

static const char *why_not(bool infiniband, struct rdma_endpoint endpoint, uint32_t host)
{
	union address own = { .v4 = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) } }, other = own;
	struct verbs_pair *pair;
	struct rdma_endpoint ours;
	struct verbs *device;
	const char *why;

	use_infiniband();
	fake_verbs.infiniband = infiniband;
	other.v4.sin_addr.s_addr = htonl(host);
	cr_assert_eq(verbs_open(&device, &own, 1, &why), 0);
	cr_assert_eq(pair_open(&pair, device, &own, 0, &ours, &why), 0);
	cr_expect_eq(ours.lid, infiniband ? 17 : 0);
	why = pair_cannot_reach(pair, &endpoint, &other);
	pair_close(pair);
	verbs_close(device);
	return why;
}

/* The peer is in another InfiniBand fabric, where the same local address (LID) belongs to a different port. */
Test(verbs_port, nothing_is_sent_to_a_port_of_another_network)
{
	const struct rdma_endpoint near = { .lid = 4, .gid = { 0xfe, 0x80, [15] = 7 } },
				   far = { .lid = 4, .gid = { 0xfe, 0xc0, [15] = 7 } };
	const struct rdma_endpoint ethernet = { .gid = { [10] = 0xff, 0xff, 127, 0, 0, 7 } };

	cr_expect_null(why_not(true, near, 0x7f000007));
	cr_expect_not_null(why_not(true, near, 0xc0000207));
	cr_expect_not_null(why_not(true, far, 0x7f000007));
	cr_expect_not_null(why_not(true, ethernet, 0x7f000007));
	cr_expect_null(why_not(false, ethernet, 0x7f000007));
	cr_expect_not_null(why_not(false, ethernet, 0x7f000008));
	cr_expect_not_null(why_not(false, near, 0x7f000007));
}

#else

Test(verbs_port, needs_the_headers_of_libibverbs)
{
}

#endif
