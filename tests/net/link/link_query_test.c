/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of open membership: a host with the key gets an answer to its query and a link, and others get neither. */
#include "net/link/link_query.h"

#include <errno.h>
#include <pthread.h>
#include <unistd.h>

#include "shm/atom.h"
#include "tests/net/link_node.h"

static unsigned char question[LINK_QUERY_MAX];
static union address addresses[ADDRESSES_MAX];
static struct link_query query;
static struct tls_keys keys;
static unsigned answers;
static bool is_wanted = true;
static uint32_t is_over;
static int result;

static size_t echo(void *context, const unsigned char *frame, size_t len, unsigned char ret[LINK_QUERY_MAX])
{
	(void)context;
	answers++;
	memcpy(ret, frame, len);
	return len;
}

static bool take(void *context, const unsigned char *frame, size_t len)
{
	(void)context;
	return is_wanted && len == query.len && !memcmp(frame, question, len);
}

static void prepare(void)
{
	prepare_both();
	give_key(&node_a, 'k', false);
	node_a.config.n_peers = 0;
	node_a.config.answer = echo;
	keys = node_a.config.keys;
	addresses[0].v4 = node_a.address;
	query = (struct link_query){ .keys = &keys,
				     .cluster_id = node_a.config.hello.cluster_id,
				     .frame = question,
				     .len = (size_t)wire_put_agent(question, sizeof(question), "who?", 4),
				     .host = 1,
				     .addresses = addresses,
				     .handler = take,
				     .wait_ms = 60000 };
}

TestSuite(link_query, .init = prepare, .fini = end_nodes);

static void *ask(void *unused)
{
	result = link_query_run(&query);
	atom_store_release(&is_over, 1);
	return unused;
}

static int ask_node_a(void)
{
	pthread_t thread;

	begin_node(&node_a, EPOLL);
	cr_assert_eq(pthread_create(&thread, NULL, ask, NULL), 0);
	TURN_NODES_UNTIL(atom_load_acquire(&is_over));
	pthread_join(thread, NULL);
	return result;
}

/* The query first tries the address of node_b, which listens but never accepts. */
Test(link_query, a_silent_address_does_not_keep_the_answer_away)
{
	addresses[1] = addresses[0];
	addresses[0].v4 = node_b.address;
	cr_expect_eq(ask_node_a(), 0);
	cr_expect(address_same(&query.reached, &addresses[1]));
	cr_expect_eq(node_a.n_told, 0, "a query is neither a link nor a refusal");
}

Test(link_query, an_answer_that_the_handler_does_not_take_is_told_from_none)
{
	is_wanted = false;
	cr_expect_eq(ask_node_a(), -EAGAIN);
}

Test(link_query, another_key_gets_no_answer)
{
	keys.key[0][0]++;
	cr_expect_eq(ask_node_a(), -EHOSTUNREACH);
	cr_expect_eq(answers, 0);
	cr_expect_not_null(strstr(query.reason, "key"), "%s", query.reason);
}

Test(link_query, a_cluster_without_open_membership_gives_no_answer)
{
	node_a.config.answer = NULL;
	cr_expect_eq(ask_node_a(), -EHOSTUNREACH);
}

Test(link_query, a_silent_host_is_given_up)
{
	query.wait_ms = 50;
	cr_expect_eq(link_query_run(&query), -EHOSTUNREACH);
	cr_expect_not_null(strstr(query.reason, "no answer"), "%s", query.reason);
}

Test(link_query, an_unlisted_host_links_with_the_key)
{
	give_key(&node_b, 'k', false);
	begin_both(EPOLL);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
}

Test(link_query, an_unlisted_host_does_not_link_without_the_key)
{
	node_a.config.insecure = true;
	begin_both(EPOLL);
	TURN_NODES_UNTIL(count_told(&node_a, LINK_REFUSED));
	EXPECT_REASON(&node_a, LINK_REFUSED, "not in this host's configuration");
}
