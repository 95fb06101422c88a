/* SPDX-License-Identifier: Apache-2.0 */
/* feed_rig: a test cluster (agent_rig.h) of three voters and nine observers, with a load and per-link frame counts. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_FEED_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_FEED_RIG_H

#define HOSTS 12
#include "tests/tools/paxshmd/agent_rig.h"
#include "tools/paxshmd/frames.h"

#define FIRST_OBSERVER 4
#define LOG_SLOTS 256
#define ROUND_SLOTS (LOG_SLOTS / 4) /* the feed sends early once this many slots are unsent */

static unsigned slots_sent[HOSTS + 1][HOSTS + 1], chunks_sent[HOSTS + 1][HOSTS + 1], fetches[HOSTS + 1];
static bool is_cut[HOSTS + 1][HOSTS + 1]; /* [from][to]: frames are dropped, and neither host notices */
static bool is_slow[HOSTS + 1];           /* frames to this host are delayed in `held` */
static struct frame *held[65536];
static unsigned n_held;
static uint32_t sessions[HOSTS + 1];

static inline bool is_of_kind(const struct frame *f, enum wire_type type, uint8_t kind)
{
	return wire_type_of(f->bytes) == type && f->bytes[WIRE_HEADER] == kind;
}

static inline bool count_frame(const struct frame *f)
{
	slots_sent[f->from][f->to] += is_of_kind(f, WIRE_PAXOS, PAXOS_LEARN);
	chunks_sent[f->from][f->to] += is_of_kind(f, WIRE_AGENT, MSG_SNAPSHOT_CHUNK);
	fetches[f->from] += is_of_kind(f, WIRE_PAXOS, PAXOS_FETCH);
	if (is_slow[f->to]) {
		cr_assert_lt(n_held, ARRAY_LEN(held));
		held[n_held++] = memcpy(malloc(sizeof(*f) + f->len), f, sizeof(*f) + f->len);
	}
	return is_slow[f->to] || is_cut[f->from][f->to];
}

static inline void forget_counts(void)
{
	memset(slots_sent, 0, sizeof(slots_sent));
	memset(chunks_sent, 0, sizeof(chunks_sent));
	memset(fetches, 0, sizeof(fetches));
}

/* Delivers the delayed frames, and stops delaying new ones. */
static inline void deliver_held(void)
{
	memset(is_slow, 0, sizeof(is_slow));
	for (unsigned i = 0; i < n_held; i++)
		queue[queue_end++] = held[i];
	n_held = 0;
	settle();
}

static inline uint64_t applied(uint16_t host)
{
	return hosts[host].memory.tables->agreed.applied;
}

static inline bool lags(uint16_t host)
{
	return applied(host) < applied(leader());
}

/* Like settle(), but with enough turns for the leader to feed all observers. The clock does not advance. */
static inline void finish_round(void)
{
	for (unsigned i = 0; i < HOSTS; i++)
		settle();
}

/* Acquires and releases an uncontended lock `n` times on this host. Each pair takes two slots of the log. */
static inline void pairs_at(uint16_t host, unsigned n)
{
	while (n--)
		acquire_and_release(&hosts[host], sessions[host], "load");
	finish_round();
}

/* Uses up the rounds that the feed may send without a pause, and lets all hosts catch up. */
static inline void use_up_rounds(void)
{
	for (unsigned i = 0; i < 2 * ROUND_SLOTS && !lags(HOSTS); i++)
		pairs_at(leader(), 1);
	cr_assert(lags(HOSTS), "every slot goes to all hosts at once");
	while (lags(HOSTS)) {
		now_ns += NS_PER_MS;
		finish_round();
	}
	forget_counts();
}

static inline void ready_with_observers(uint32_t relay_group)
{
	n_voters = 3;
	n_log_slots = LOG_SLOTS;
	n_relay_group = relay_group;
	observers_link_on_demand = true;
	is_lost = count_frame;
	ready(HOSTS, 64);
	for (uint16_t host = 1; host <= HOSTS; host++)
		sessions[host] = open_session(&hosts[host], 100u + host);
}

static inline uint16_t relay_of(uint16_t host)
{
	return agent_relay_of(hosts[leader()].agent, host);
}

/* Runs `n` rounds of the feed, in which the relays link to their observers and report that to the leader. */
static inline void rounds(unsigned n)
{
	while (n--) {
		pairs_at(leader(), 1);
		pass(10);
	}
}

/* Creates a cluster in which host 5 relays to hosts 6 to 8, and host 9 to hosts 10 to 12. */
static inline void ready_with_relays(void)
{
	ready_with_observers(4);
	rounds(3);
	for (uint16_t host = 5; host <= HOSTS; host++)
		cr_assert_eq(relay_of(host), host % 4 == 1 ? 0 : host < 9 ? 5 : 9, "host %u", host);
}

static inline void unlink_hosts(uint16_t x, uint16_t y)
{
	step(&hosts[x], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = y });
	step(&hosts[y], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = x });
}

/* Returns the result of the host's pending call, or 1 if it still waits. The clock does not advance. */
static inline int result_at(uint16_t host, struct ring_completion *ret)
{
	finish_round();
	return answered(&hosts[host], sessions[host], ret) ? ret->result : 1;
}

static inline void move_leader(void)
{
	uint16_t next = leader() % 3 + 1;
	struct ring_completion c;

	request(&hosts[next], sessions[next], (struct ring_request){ .op = REQUEST_LEAD, .host = next });
	cr_assert_eq(result_at(next, &c), 0);
	cr_assert_eq(leader(), next);
}

static inline void ask(uint16_t host, uint32_t op, const char *key, uint32_t flags)
{
	request(&hosts[host], sessions[host], make_request(op, 0, key, flags));
	finish_round();
}

#endif
