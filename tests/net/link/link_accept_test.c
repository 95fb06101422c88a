/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of accepting: a host with a valid hello gets its link, however many other connections are silent or slow. */
#define _GNU_SOURCE
#include <poll.h>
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

/* Fills all places for pending handshakes with stalled connections. After `patience_ms` a valid host must link. */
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

Test(link_accept, a_stalled_handshake_is_evicted)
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
	tls_destroy(seal);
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

/* ---- many handshakes at once ---- */

/* A host that makes one TLS handshake, at the pace that the test sets. */
struct caller {
	int fd;
	uint16_t host;
	struct tls_context *context;
	struct tls_connection *tls;
	struct stream_buffer out;
};

static void caller_begin(struct caller *c, uint16_t host)
{
	char why[TLS_REASON_MAX];

	*c = (struct caller){ .fd = connect_bare(&node_a), .host = host };
	cr_assert_eq(tls_context_open(&c->context, &node_a.config.keys, node_a.config.hello.cluster_id, host, why), 0);
	c->tls = tls_dial(c->context, 1, TLS_SHA256);
	cr_assert_eq(tls_read(c->tls, a_frame, sizeof(a_frame), &c->out), 0);
	write_all(c->fd, c->out.bytes, c->out.len);
	stream_empty(&c->out);
}

static void caller_finish(struct caller *c)
{
	struct wire_hello hello = good_hello();
	unsigned char bytes[TLS_HELLO_MAX];

	while (!tls_is_up(c->tls)) {
		TURN_NODES_UNTIL(poll(&(struct pollfd){ .fd = c->fd, .events = POLLIN }, 1, 0) == 1);
		ssize_t len = recv(c->fd, bytes, sizeof(bytes), 0);

		cr_assert_gt(len, 0, "host %u would have to begin a second handshake", c->host);
		tls_take(c->tls, bytes, (size_t)len);
		cr_assert_eq(tls_read(c->tls, a_frame, sizeof(a_frame), &c->out), 0);
	}
	hello.from = c->host;
	cr_assert_eq(tls_write(c->tls, bytes, (size_t)wire_put_hello(bytes, sizeof(bytes), &hello), &c->out), 0);
	write_all(c->fd, c->out.bytes, c->out.len);
	stream_release(&c->out);
	tls_destroy(c->tls);
	tls_context_close(c->context);
}

/* More hosts connect than node_a can keep pending. It pauses for 2 s; then ten hosts a second finish a handshake. */
Test(link_accept, each_host_of_a_slow_crowd_needs_one_handshake)
{
	enum { HOSTS = LINK_PENDING_MAX + 20 };
	static struct link_peer peers[HOSTS];
	static struct caller callers[HOSTS];

	prepare_node(&node_a, 1);
	give_key(&node_a, 'k', false);
	node_a.config.peers = peers;
	node_a.config.n_peers = HOSTS;
	for (unsigned i = 0; i < HOSTS; i++)
		peers[i].host = (uint16_t)(i + 2);
	node_a.still_ns = loop_now_ns();
	begin_node(&node_a, EPOLL);
	for (unsigned i = 0; i < HOSTS; i++)
		caller_begin(&callers[i], peers[i].host);
	turn_times(1);
	node_a.still_ns += LINK_HELLO_MS * NS_PER_MS;
	turn_times(2 * LINK_PENDING_MAX);
	for (unsigned i = 0; i < HOSTS; i++) {
		caller_finish(&callers[i]);
		TURN_NODES_UNTIL(links_is_up(node_a.links, peers[i].host));
		node_a.still_ns += 100 * NS_PER_MS;
		turn_times(5);
	}
	cr_expect_eq(count_told(&node_a, LINK_UP), HOSTS);
	cr_expect_eq(count_told(&node_a, LINK_REFUSED), 0);
	end_nodes();
}

/* Host 2 dials host 1, whose agent is too busy to accept the connection. */
static void dial_busy_host(int engine)
{
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'k', false);
	node_b.still_ns = loop_now_ns();
	begin_both(engine);
	while (poll(&(struct pollfd){ .fd = node_a.config.listen_fd, .events = POLLIN }, 1, 1) == 0)
		turn_node(&node_b, 0);
}

static void let_dialler_wait(unsigned ms)
{
	for (unsigned waited = 0; waited < ms; waited += 100) {
		node_b.still_ns += 100 * NS_PER_MS;
		turn_node(&node_b, 0);
	}
}

EACH_ENGINE(a_busy_host_is_dialled_once)
{
	prepare_both();
	dial_busy_host(*engine);
	let_dialler_wait(LINK_CROWD_MS - 100);
	cr_assert_eq(count_told(&node_b, LINK_REFUSED), 1);
	EXPECT_REASON(&node_b, LINK_REFUSED, "keeps waiting");
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	cr_expect_eq(node_a.n_told, 1, "no abandoned connection was in the queue");
	end_nodes();
}

Test(link_accept, the_wait_for_a_busy_host_ends)
{
	prepare_both();
	dial_busy_host(EPOLL);
	let_dialler_wait(LINK_CROWD_MS);
	EXPECT_REASON(&node_b, LINK_REFUSED, "sent no hello within 30000 ms");
	end_nodes();
}

Test(link_accept, a_busy_host_that_connects_in_reverse_need_not_wait_for_the_dialled_connection)
{
	struct sockaddr_in address;
	int silent = listen_somewhere(&address);

	prepare_both();
	set_address(&node_b.peers[0], &address);
	set_address(&node_a.peers[0], &node_b.address);
	node_a.peers[0].reverse = true;
	give_key(&node_a, 'k', false);
	give_key(&node_b, 'k', false);
	node_b.still_ns = loop_now_ns();
	begin_both(EPOLL);
	while (poll(&(struct pollfd){ .fd = silent, .events = POLLIN }, 1, 1) == 0)
		turn_node(&node_b, 0);
	let_dialler_wait(LINK_HELLO_MS + 500);
	EXPECT_REASON(&node_b, LINK_REFUSED, "keeps waiting");
	TURN_NODES_UNTIL(links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1));
	close(silent);
	end_nodes();
}

Test(link_accept, a_silent_address_does_not_delay_the_next_one)
{
	prepare_both();
	node_b.peers[0].addresses[1] = node_b.peers[0].addresses[0];
	dial_busy_host(EPOLL);
	let_dialler_wait(LINK_HELLO_MS);
	cr_expect_not(strstr(last_told(&node_b, LINK_REFUSED)->reason, "keeps waiting"));
	end_nodes();
}
