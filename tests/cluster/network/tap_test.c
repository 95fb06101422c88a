/* SPDX-License-Identifier: Apache-2.0 */
/* A proxy between two hosts (rigs/tap.h) reads and corrupts their traffic. TLS must defeat both. */
#include "tests/cluster/rigs/tap.h"

#include <arpa/inet.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/counter.h"
#include "tests/cluster/rigs/rig.h"
#include "tests/net/link_node.h"
#include "tools/paxcluster/net.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/config/key_file.h"

RIG_SUITE(tap);

/* ---- links without agents: the frames sent and received ---- */

#define FRAMES_MAX 65536u
#define ROUNDS 300u      /* random seeds to try on links without agents */
#define AGENT_ROUNDS 10u /* random seeds to try with real agents */

struct flow {
	struct node *from, *to;
	uint64_t hash[FRAMES_MAX];
	unsigned sent, next; /* `next` is the index of the frame that must arrive next */
	bool fresh;          /* the connection is new, so earlier frames may have been lost */
	unsigned came, wrong;
};

static struct flow flows[2] = { { .from = &node_a, .to = &node_b }, { .from = &node_b, .to = &node_a } };

static void send_one(struct flow *f)
{
	uint64_t seed = f->sent ^ (uint64_t)(f == flows) << 32;
	size_t len = make_frame(8 + 8 * (hash_mix(seed) % (seed % 16 ? 32 : 600)), seed);

	cr_assert_lt(f->sent, FRAMES_MAX);
	if (links_send(f->from->links, f->to->config.hello.from, a_frame, len) == 0)
		f->hash[f->sent++] = hash_bytes(0, a_frame, len);
}

static void take_frame(struct flow *f, uint64_t hash)
{
	unsigned i = f->next;

	while (i < f->sent && f->hash[i] != hash)
		i++;
	if (i == f->sent || (i != f->next && !f->fresh)) {
		f->wrong++;
		return;
	}
	f->next = i + 1;
	f->fresh = false;
	f->came++;
}

static void take(struct flow *f)
{
	for (unsigned i = 0; i < f->to->n_told; i++) {
		f->fresh |= f->to->told[i].kind == LINK_UP;
		if (f->to->told[i].kind == LINK_FRAME)
			take_frame(f, f->to->told[i].hash);
	}
	f->to->n_told = 0;
}

/* Sends a frame from each end of the link. While it is down their clocks run fast, to time out a stuck handshake. */
static void talk(struct tap *r)
{
	bool up = links_is_up(node_a.links, 2) && links_is_up(node_b.links, 1);

	for (unsigned i = 0; i < 2; i++) {
		send_one(&flows[i]);
		flows[i].from->skew_ns += up ? 0 : 40 * NS_PER_MS;
		turn_node(flows[i].from, 0);
		tap_turn(r, 0);
		take(&flows[!i]);
	}
}

#define TALK_UNTIL(r, holds) \
	do { \
		uint64_t until_ns = loop_now_ns() + 20 * NS_PER_S; \
		while (!(holds) && loop_now_ns() < until_ns) \
			talk(r); \
		cr_assert(holds); \
	} while (0)

/* Waits until a newly sent frame has arrived in each direction. */
static void expect_link(struct tap *r)
{
	unsigned sent[2] = { flows[0].sent, flows[1].sent };

	TALK_UNTIL(r, flows[0].next > sent[0] && flows[1].next > sent[1]);
}

static struct tap *begin_taped(const struct tls_keys *keys)
{
	struct sockaddr_in address;
	struct tap *r;

	prepare_both();
	node_a.config.keys = node_b.config.keys = *keys;
	r = tap_new(&node_a.address);
	address = tap_address(r);
	set_address(&node_b.peers[0], &address);
	begin_both(URING);
	expect_link(r);
	return r;
}

/* Makes the proxy corrupt the traffic once. With an odd seed, it corrupts the handshake of a new connection. */
static void inject_once(struct tap *r, enum tap_fault fault, uint64_t seed)
{
	bool fresh = seed % 2;

	tap_inject(r, fault, seed, fresh);
	if (fresh)
		links_drop(node_b.links, 1, "the test wants another one");
	TALK_UNTIL(r, tap_has_injected(r));
}

static void expect_nothing_wrong(void)
{
	cr_expect_eq(flows[0].wrong + flows[1].wrong, 0, "frames came that were not sent, or in another order");
}

/* The control: without TLS the faults do deliver wrong frames, which shows that these tests can detect them. */
Test(tap, a_man_in_the_middle_can_alter_plain_links)
{
	struct tap *r = begin_taped(&(struct tls_keys){ 0 });

	for (unsigned i = 0; i < 10; i++) {
		links_drop(i % 2 ? node_a.links : node_b.links, (uint16_t)(1 + i % 2), "the test wants another one");
		expect_link(r);
	}
	expect_nothing_wrong();
	for (enum tap_fault fault = TAP_FLIP; fault < TAP_CUT; fault++) {
		unsigned wrong = flows[0].wrong + flows[1].wrong, after = wrong;

		for (uint64_t seed = 0; after == wrong && seed < 100; seed += 2) {
			inject_once(r, fault, seed);
			for (unsigned i = 0; i < 20; i++)
				talk(r);
			after = flows[0].wrong + flows[1].wrong;
			links_drop(node_b.links, 1, "its frames are out of step");
			expect_link(r);
		}
		cr_expect_gt(after, wrong, "fault %d", fault);
	}
	end_nodes();
	tap_free(r);
}

Test(tap, a_sealed_link_takes_nothing_that_was_not_sent_and_comes_back)
{
	struct tap *r = begin_taped(&(struct tls_keys){ .n = 1, .key = { "known to both, not to the tap" } });

	for (uint64_t seed = 0; seed < ROUNDS; seed++) {
		enum tap_fault fault = TAP_FLIP + seed % (TAP_FAULTS - TAP_FLIP);

		inject_once(r, fault, seed / 5);
		expect_link(r);
		cr_assert_eq(flows[0].wrong + flows[1].wrong, 0, "seed %u: fault %d", (unsigned)seed, fault);
	}
	end_nodes();
	tap_free(r);
}

/* ---- agents ---- */

#define LOCK "a lock that only the cluster knows"

static bool can_make_namespaces(void)
{
	char said[512];

	return geteuid() == 0 && rig_run(said, sizeof(said), (const char *const[]){ "ip", "netns", "list", NULL }) == 0;
}

/* Starts an observer that reaches its voter through the proxy. If possible, each agent gets its own network namespace,
 * and this process, which runs the proxy, moves into the observer's. */
static struct tap *start_taped(bool plain)
{
	struct sockaddr_in voter = { .sin_family = AF_INET };
	char sed[96], said[256];
	bool netns = can_make_namespaces();
	const char *address = netns ? "10.77.0.1" : "127.0.0.1";
	struct tap *r;

	rig_start(&(struct rig_plan){ .voters = 1, .observers = 1, .plain = plain, .netns = netns, .idle = true });
	rig_start_host(1, true);
	rig_settle(1);
	cr_assert(!netns || netns_enter(rig->tag, 2) == 0);
	voter.sin_addr.s_addr = inet_addr(address);
	voter.sin_port = htons(netns ? NETNS_PORT : rig->host[1].port);
	r = tap_new(&voter);
	tap_work(r);
	snprintf(sed, sizeof(sed), "s/%s:%u\"/127.0.0.1:%u\"/", address, ntohs(voter.sin_port),
		 ntohs(tap_address(r).sin_port));
	cr_assert_eq(
		rig_run(said, sizeof(said), (const char *const[]){ "sed", "-i", sed, rig_path("cluster.conf"), NULL }),
		0, "%s", said);
	rig_start_host(2, true);
	rig_settle(2);
	return r;
}

static void end_taped(struct tap *r)
{
	rig_end();
	tap_free(r);
}

Test(tap, a_man_in_the_middle_reads_the_keys_of_plain_agents)
{
	struct tap *r = start_taped(true);
	struct counter *c = counter_new(LOCK);

	counter_work(c, 0, 2);
	counter_wait(c, 1, 1);
	cr_expect(tap_saw(r, LOCK, strlen(LOCK)));
	counter_check(c);
	end_taped(r);
}

/* Programs on both hosts must keep taking turns with a lock, however the proxy corrupts their link. */
Test(tap, a_man_in_the_middle_reads_and_alters_nothing_with_encryption)
{
	struct tap *r = start_taped(false);
	struct counter *c = counter_new(LOCK);
	struct tls_keys keys;
	char why[CONFIG_WHY];

	for (unsigned w = 0; w < 2; w++)
		counter_work(c, w, 1 + w);
	for (uint64_t seed = 0; seed < AGENT_ROUNDS; seed++) {
		counter_wait(c, 1, 1);
		tap_inject(r, TAP_FLIP + seed % (TAP_FAULTS - TAP_FLIP), seed, false);
		RIG_WAIT(tap_has_injected(r));
	}
	counter_wait(c, 10, 1);
	counter_check(c);
	for (unsigned n = 1; n <= 2; n++) {
		cr_expect_eq(rig_log_count(n, "event=peer.bad"), 0, "no agent heard what the other had not said");
		cr_expect_gt(rig_log_count(n, "event=link.down"), 0);
	}
	cr_assert_eq(key_file_read(rig_path("key"), &keys, why), 0, "%s", why);
	cr_expect_gt(tap_passed(r), 0);
	cr_expect_not(tap_saw(r, LOCK, strlen(LOCK)));
	cr_expect_not(tap_saw(r, keys.key[0], TLS_KEY_BYTES / 4));
	end_taped(r);
}
