/* SPDX-License-Identifier: Apache-2.0 */
/* link_accept: however many connect and say nothing, or little, a host that says who it is gets in. */
#define _GNU_SOURCE
#include <sys/resource.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "net/stream.h"
#include "tests/net/link_node.h"

#define EACH_ENGINE(test) EACH_ENGINE_OF(link_accept, test)
#define MANY (2 * LINK_PENDING_MAX + 50)

static int strangers[MANY];

static void connect_strangers(const char *word, size_t len)
{
	struct rlimit files;

	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = MIN(files.rlim_max, 4 * MANY);
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
	for (unsigned i = 0; i < MANY; i++) {
		strangers[i] = connect_bare(&node_a);
		if (len)
			write_all(strangers[i], word, len);
	}
}

static unsigned count_closed(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < MANY; i++)
		n += is_closed(strangers[i]);
	return n;
}

static void turn_times(unsigned n)
{
	while (n--)
		turn_node(&node_a, 0);
}

EACH_ENGINE(who_says_nothing_is_not_even_accepted)
{
	struct wire_hello hello = good_hello();
	int fd;

	prepare_node(&node_a, 1);
	begin_node(&node_a, *engine);
	connect_strangers("", 0);
	turn_times(50);
	cr_expect_eq(links_tick(node_a.links, node_now_ns(&node_a)), NEVER, "nobody is waited for");
	fd = connect_bare(&node_a);
	write_hello(fd, &hello);
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2));
	cr_expect_eq(count_told(&node_a, LINK_REFUSED), 0);
	end_nodes();
}

/* They have time to say more before they must make room; meanwhile nobody else gets in. */
static void expect_room(const char *word, size_t len, unsigned patience_ms)
{
	struct wire_hello hello = good_hello();
	int fd;

	node_a.still_ns = loop_now_ns();
	connect_strangers(word, len);
	fd = connect_bare(&node_a);
	write_hello(fd, &hello);
	turn_times(2 * LINK_PENDING_MAX);
	node_a.still_ns += (patience_ms - 1) * NS_PER_MS;
	turn_times(2 * LINK_PENDING_MAX);
	cr_expect_eq(count_closed(), 0);
	cr_expect_eq(node_a.n_told, 0);
	for (unsigned n = 0; !links_is_up(node_a.links, 2); n++) {
		cr_assert_leq(n, 3, "%u places, %u strangers", LINK_PENDING_MAX, MANY);
		node_a.still_ns += patience_ms * NS_PER_MS;
		turn_times(2 * LINK_PENDING_MAX);
	}
	EXPECT_REASON(&node_a, LINK_REFUSED, "too many connections have not sent a hello");
}

EACH_ENGINE(who_begins_a_hello_and_stops_makes_room)
{
	prepare_node(&node_a, 1);
	begin_node(&node_a, *engine);
	expect_room("\x2b", 1, 100);
	end_nodes();
}

Test(link_accept, who_begins_a_handshake_and_stops_makes_room)
{
	struct tls_context *tls_context;
	struct tls_connection *seal;
	struct stream_buffer first = { 0 };

	prepare_node(&node_a, 1);
	node_a.config.keys.n = 1;
	node_a.config.insecure = true;
	begin_node(&node_a, EPOLL);
	cr_assert_eq(tls_context_open(&tls_context, &node_a.config.keys, node_a.config.hello.cluster_id, 2,
				      (char[TLS_REASON_MAX]){ 0 }),
		     0);
	cr_assert(seal = tls_dial(tls_context, 1, TLS_SHA256));
	cr_assert_eq(tls_read(seal, a_frame, sizeof(a_frame), &first), 0);
	expect_room((const char *)first.bytes, first.len, 1500);
	stream_release(&first);
	tls_free(seal);
	tls_context_close(tls_context);
	end_nodes();
}

EACH_ENGINE(a_crowd_of_hosts_gets_in)
{
	enum { HOSTS = LINK_PENDING_MAX + 50 };
	static struct link_peer peers[HOSTS];
	struct wire_hello hello = good_hello();

	prepare_node(&node_a, 1);
	node_a.config.peers = peers;
	node_a.config.n_peers = HOSTS;
	for (unsigned i = 0; i < HOSTS; i++)
		peers[i].host = (uint16_t)(i + 2);
	begin_node(&node_a, *engine);
	connect_strangers("", 0);
	for (unsigned i = 0; i < HOSTS; i++) {
		hello.from = peers[i].host;
		write_hello(strangers[i], &hello);
	}
	TURN_NODES_UNTIL(count_told(&node_a, LINK_UP) == HOSTS);
	cr_expect_eq(count_told(&node_a, LINK_REFUSED), 0);
	end_nodes();
}
