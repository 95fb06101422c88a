/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of hosts with different cluster settings: they exchange those settings, and both report the differences. */
#define _GNU_SOURCE
#include <unistd.h>

#include "lib/base/base.h"
#include "net/link/hello_check.h"
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(hello_exchange, test)

static const struct cluster_settings settings = {
	.n_voters = 3, .voters = { 1, 2, 3 }, .rows = 1024, .leader_lease_ns = 200 * NS_PER_MS, .host_lease_ns = 10 * NS_PER_S, .drift_ppm = 1000, .agreed = 2, .serves = true
};

Test(hello_exchange, all_that_differs_is_named_and_nothing_else)
{
	struct cluster_settings other = settings;
	char text[512], little[16];

	cr_expect_eq(link_settings_differ(&settings, &other, text, sizeof(text)), LINK_SETTINGS_DIFFER, "nothing that can be named");
	other.agreed = 0; /* `agreed` and `serves` are not settings, so the text must not name them */
	other.serves = false;
	other.voters[2] = 4;
	other.leader_lease_ns = 300 * NS_PER_MS;
	other.host_lease_ns = 5 * NS_PER_S;
	cr_expect_str_eq(link_settings_differ(&settings, &other, text, sizeof(text)),
			 "the peer's voters have the ids 1, 2, 4, this host's voters 1, 2, 3; the peer has leader_lease_ms = 300, this host has 200; "
			 "the peer has host_lease_ms = 5000, this host has 10000: give both hosts the same configuration");
	cr_expect_str_eq(link_settings_differ(&settings, &other, little, sizeof(little)), "the peer's vote");
}

static void prepare_terms(const struct cluster_settings *of_b)
{
	prepare_both();
	node_a.config.settings = settings;
	node_b.config.settings = *of_b;
	node_b.config.hello.voters_id = 31;
}

EACH_ENGINE(both_say_which_setting_differs)
{
	struct cluster_settings other = settings;

	other.rows = 2048;
	other.drift_ppm = 500;
	prepare_terms(&other);
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "the peer has locks = 2048, this host has 1024; the peer has drift_ppm = 500, this host has 1000: give both hosts the same");
	EXPECT_REASON(&node_b, LINK_REFUSED, "the peer has locks = 1024, this host has 2048; the peer has drift_ppm = 1000, this host has 500: give both hosts the same");
	cr_expect_eq(last_told(&node_a, LINK_REFUSED)->host, 2);
	cr_expect_eq(last_told(&node_a, LINK_REFUSED)->settings.rows, 2048);
	cr_expect_eq(last_told(&node_b, LINK_REFUSED)->settings.agreed, 2);
	cr_expect_not(last_told(&node_a, LINK_REFUSED)->usual);
	end_nodes();
}

EACH_ENGINE(a_host_that_is_not_known_is_told_what_differs_too)
{
	struct cluster_settings other = settings;

	other.n_voters = 1;
	prepare_terms(&other);
	node_a.peers[0].host = 9;
	begin_both(*engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "the peer's voters have the ids 1, this host's voters 1, 2, 3");
	EXPECT_REASON(&node_b, LINK_REFUSED, "the peer's voters have the ids 1, 2, 3, this host's voters 1");
	cr_expect_eq(last_told(&node_a, LINK_REFUSED)->host, 0);
	cr_expect_eq(last_told(&node_a, LINK_REFUSED)->hello.from, 2);
	end_nodes();
}

/* The peer sends a hello but not its settings. In round 0 it then closes the connection; in round 1 it stays silent. */
EACH_ENGINE(an_agent_that_cannot_say_what_differs_is_refused_all_the_same)
{
	struct wire_hello hello = good_hello();
	int fd;

	prepare_node(&node_a, 1);
	begin_node(&node_a, *engine);
	hello.voters_id = 31;
	for (unsigned i = 0; i < 2; i++) {
		fd = connect_bare(&node_a);
		write_hello(fd, &hello);
		turn_node(&node_a, 100);
		cr_expect_eq(read_hello(fd).to, 0);
		if (i == 0)
			close(fd);
		else
			node_a.skew_ns = NS_PER_S;
		TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) == i + 1);
		EXPECT_REASON(&node_a, LINK_REFUSED, "the peer has a different list of voters, capacity or lease setting");
		cr_expect_eq(last_told(&node_a, LINK_REFUSED)->settings.n_voters, 0);
	}
	end_nodes();
}

static void prepare_changed(uint64_t history_a, uint64_t history_b, bool votes_b)
{
	struct cluster_settings other = settings;

	other.voters[other.n_voters++] = 4;
	prepare_terms(&other);
	node_a.config.hello.history = history_a;
	node_b.config.hello.history = history_b;
	node_b.config.hello.votes = votes_b;
}

EACH_ENGINE(hosts_of_one_history_link_whatever_voters_they_know)
{
	prepare_changed(7, 7, true);
	begin_both(*engine);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	cr_expect_eq(count_told(&node_a, LINK_REFUSED) + count_told(&node_b, LINK_REFUSED), 0);
	end_nodes();
}

EACH_ENGINE(so_does_a_new_host_that_does_not_vote)
{
	prepare_changed(7, 0, false);
	begin_both(*engine);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	end_nodes();
}

static void expect_refused(int engine)
{
	begin_both(engine);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED) && count_told(&node_b, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "the peer's voters have the ids 1, 2, 3, 4, this host's voters 1, 2, 3");
	cr_expect_eq(count_told(&node_a, LINK_UP) + count_told(&node_b, LINK_UP), 0);
	cr_expect(last_told(&node_a, LINK_REFUSED)->settings.n_voters);
	end_nodes();
}

EACH_ENGINE(one_that_votes_without_a_history_is_another_cluster)
{
	prepare_changed(7, 0, true);
	expect_refused(*engine);
}

EACH_ENGINE(hosts_that_know_no_history_do_not_link)
{
	prepare_changed(0, 0, false);
	expect_refused(*engine);
}
