/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which network and which voters the nodes of a job choose. */
#include "tools/paxshmd/job/plan.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

static struct plan plan;
static char why[CONFIG_WHY];

static bool add(const char *name, const char *interfaces)
{
	return plan_add(&plan, name, interfaces);
}

static const char *address_of(unsigned network, unsigned node)
{
	static char text[ADDRESS_TEXT];

	return address_text(&plan_interface(&plan, network, node)->address, text);
}

static const char *voters_of(unsigned nodes, unsigned wanted, const char *coordinator)
{
	static char text[64];
	size_t len = 0;

	plan.n_nodes = nodes;
	for (unsigned i = 0; i < nodes; i++)
		snprintf(plan.nodes[i].name, sizeof(plan.nodes[i].name), "n%u", i);
	plan_choose_voters(&plan, wanted, coordinator);
	for (unsigned i = 0; i < nodes; i++)
		if (plan_is_voter(&plan, i))
			len += (size_t)snprintf(text + len, sizeof(text) - len, " %u", i);
	return text + 1;
}

Test(plan, spreads_an_odd_number_of_voters_over_the_nodes)
{
	cr_expect_str_eq(voters_of(2, 0, ""), "0");
	cr_expect_str_eq(voters_of(3, 0, ""), "0 1 2");
	cr_expect_str_eq(voters_of(63, 0, ""), "0 21 42");
	cr_expect_str_eq(voters_of(64, 0, ""), "0 21 42");
	cr_expect_str_eq(voters_of(64, 5, "n7"), "0 12 25 38 51");
}

Test(plan, takes_the_largest_number_of_voters_that_fits)
{
	cr_expect_str_eq(voters_of(5, 5, "n0"), "0 1 2 3 4");
	cr_expect_str_eq(voters_of(4, 5, "n0"), "0 1 2");
	cr_expect_str_eq(voters_of(2, 3, "n1"), "1");
}

Test(plan, puts_a_single_voter_on_the_node_of_the_coordinator)
{
	cr_expect_str_eq(voters_of(9, 1, "n7"), "7");
	cr_expect_str_eq(voters_of(9, 1, "n7.example.org"), "7");
	cr_expect_str_eq(voters_of(9, 1, "login"), "0");
}

Test(plan, orders_nodes_by_the_numbers_in_their_names)
{
	static struct config c;

	cr_assert(add("n10", "eth0,10.0.0.10:5,24,2"));
	cr_assert(add("n9", "eth0,10.0.0.9:6,24,2"));
	cr_assert_eq(plan_finish(&plan, why), 0);
	plan_choose_voters(&plan, 0, "");
	plan_configure(&plan, 0, &c);
	cr_expect_eq(plan_find(&plan, "n10"), 1);
	cr_expect_eq(c.hosts[1].id, 2);
	cr_expect_eq(c.hosts[1].role, HOST_OBSERVER);
	cr_expect_str_eq(c.hosts[1].address_text, "10.0.0.10:5");
}

Test(plan, a_subnet_counts_more_than_the_name_of_an_interface)
{
	cr_assert(add("a", "ib0,10.1.0.1:1,16,1 eth0,10.0.0.1:2,16,2"));
	cr_assert(add("b", "ib0,10.2.0.2:1,16,1 ib1,10.1.0.2:3,16,1 eno1,10.0.0.2:4,16,2"));
	cr_assert_eq(plan_finish(&plan, why), 0);
	cr_assert_eq(plan.n_networks, 2);
	cr_expect_str_eq(address_of(0, 1), "10.1.0.2:3");
	cr_expect_str_eq(address_of(1, 1), "10.0.0.2:4");
}

Test(plan, a_network_may_have_a_subnet_for_each_rack)
{
	cr_assert(add("a", "hsn0,[2001:db8:1::1]:1,64,1"));
	cr_assert(add("b", "hsn0,10.0.0.2:1,16,1 hsn0,[2001:db8:2::1]:2,64,1"));
	cr_assert_eq(plan_finish(&plan, why), 0);
	cr_expect_str_eq(address_of(0, 1), "[2001:db8:2::1]:2");
}

Test(plan, skips_a_network_that_a_node_lacks_and_a_bridge_for_containers)
{
	cr_assert(add("a", "ib0,10.1.0.1:1,16,1 docker0,172.17.0.1:7,16,3 eth0,10.0.0.1:2,16,3"));
	cr_assert(add("b", "docker0,172.17.0.1:7,16,3 eth0,10.0.0.2:2,16,3"));
	cr_assert_eq(plan_finish(&plan, why), 0);
	cr_assert_eq(plan.n_networks, 1);
	cr_expect_str_eq(address_of(0, 0), "10.0.0.1:2");
}

Test(plan, names_the_nodes_without_a_common_network)
{
	cr_assert(add("a", "eth0,10.0.0.1:2,24,3"));
	cr_assert(add("b", "eth0,10.0.0.2:2,24,3"));
	cr_assert(add("c", "eno1,10.0.1.3:2,24,3"));
	cr_expect_eq(plan_finish(&plan, why), -ENETUNREACH);
	cr_expect(strstr(why, "a and c have no network in common"), "%s", why);
}

Test(plan, refuses_a_name_twice_and_malformed_interfaces)
{
	cr_expect_not(add("a", ""));
	cr_expect_not(add("a", "eth0,localhost:2,24,3"));
	cr_assert(add("a", "eth0,10.0.0.1:2,24,3"));
	cr_assert(add("a", "eth0,10.0.0.2:2,24,3"));
	cr_expect_eq(plan_finish(&plan, why), -EEXIST);
}
