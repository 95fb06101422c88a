/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_node: a fixture for tests of links. A node is an event loop with real links and a record of their events. A
 * plain socket can play a peer that misbehaves. Tests control the clock that the links see by `skew_ns` and `still_ns`.
 */
#ifndef PAXSHM_TESTS_NET_LINK_NODE_H
#define PAXSHM_TESTS_NET_LINK_NODE_H

#include "net/link/link.h"
#include "tests/net/loop_rig.h"

struct told {
	enum link_event_kind kind;
	uint16_t host;
	char reason[512];
	bool usual, encrypted, rdma;
	struct wire_hello hello;
	struct cluster_settings settings;
	size_t len;
	uint64_t hash; /* hash of a received frame */
};

struct node {
	struct loop *loop;
	struct links *links;
	struct link_config config;
	struct link_peer peers[2];
	struct sockaddr_in address;
	uint64_t skew_ns;
	uint64_t still_ns; /* if nonzero, the node's clock stands still at this time */
	unsigned n_told;
	struct told told[4096];
	const char *drop_at_frame; /* if set, on_link() drops the link at the next frame, with this reason */
};

extern struct node node_a, node_b; /* hosts 1 and 2; node_b dials node_a */

/* ---- starting, running and ending nodes ---- */

/* Fills in a node's configuration, which a test may change before begin_node(). */
void prepare_node(struct node *n, uint16_t host);
void give_key(struct node *n, char key, bool insecure);
void set_address(struct link_peer *peer, const struct sockaddr_in *address);

void begin_node(struct node *n, int engine);
void prepare_both(void);
void begin_both(int engine);
void begin_linked(int engine);
void end_nodes(void);

/* turn_node() runs one iteration of the node's event loop, as the agent does, at the time node_now_ns(). */
uint64_t node_now_ns(const struct node *n);
void turn_node(struct node *n, uint64_t wait_ms);

#define TURN_NODES_UNTIL(holds) \
	do { \
		uint64_t until_ns = loop_now_ns() + 10 * NS_PER_S; \
		while (!(holds) && loop_now_ns() < until_ns) { \
			turn_node(&node_a, 2); \
			if (node_b.links) \
				turn_node(&node_b, 2); \
		} \
		cr_assert(holds); \
	} while (0)

/* Runs a few event loop iterations of both nodes, so that anything in flight arrives. */
void settle_nodes(void);

/* ---- the recorded events of a node's links ---- */

link_handler on_link; /* records an event; its context is the struct node */
unsigned count_told(const struct node *n, enum link_event_kind kind);
const struct told *last_told(const struct node *n, enum link_event_kind kind);

#define EXPECT_REASON(node, kind, words) \
	cr_expect(strstr(last_told(node, kind)->reason, words), "\"%s\" is not in the reason: %s", words, \
		  last_told(node, kind)->reason)

/* ---- a peer made of a bare socket ---- */

int connect_bare(const struct node *n);
struct wire_hello good_hello(void);
void write_all(int fd, const void *bytes, size_t len);
void write_hello(int fd, const struct wire_hello *hello);

/* Runs node_a until its hello arrives on `fd`, and returns that. */
struct wire_hello read_hello(int fd);

bool is_closed(int fd);
void skip_terms(int fd); /* reads the settings frame that follows a refusing hello */

/* Starts node_a alone, and links a plain socket to it as host 2. Returns that socket. */
int begin_with_bare_peer(int engine);

/* make_frame() fills a_frame with an agent frame of `len` bytes derived from `seed`, and returns its total length. */
extern unsigned char a_frame[WIRE_FRAME_MAX];
size_t make_frame(size_t len, uint64_t seed);

#endif
