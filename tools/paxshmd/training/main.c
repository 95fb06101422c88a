/* SPDX-License-Identifier: Apache-2.0 */
/*
 * training: the program that the build runs to learn which branches of the agent are usual. It is not installed.
 *
 * Three voters and an observer run in one process, each with one session. The sessions take new keys in bursts and one
 * by one, and compete for a few keys, exclusively and shared. There is no network, clock or randomness, so each run
 * gives the same profile. Functions that it does not reach are compiled as they are without a profile.
 */
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/base.h"
#include "shm/gate/arena.h"
#include "shm/session/ring.h"
#include "tools/paxshmd/agent.h"

#define VOTERS 3u
#define HOSTS 4u
#define SLOT 1u          /* of each host's session */
#define ROWS 8192u       /* so few that the new keys soon need evictions */
#define BURST 48u        /* acquires that a session has in flight */
#define TURN_NS 20000ull /* the time that passes in each round of turns */
#define ROUNDS_MAX 100000u

struct host {
	struct agent *agent;
	struct agent_segments memory;
	struct session_rings *rings;
	uint64_t wake_at_ns;
	bool is_due; /* something has happened since its last turn */
};

struct frame {
	struct frame *next;
	uint16_t from, to;
	size_t len;
	unsigned char bytes[];
};

static struct host hosts[HOSTS + 1];
static struct frame *first_frame, **frames_end = &first_frame;
static uint64_t now_ns = NS_PER_S;
static unsigned unanswered; /* acquires of all sessions */

static void *zeroed(size_t size)
{
	void *memory = calloc(1, size);

	ASSERT(memory);
	return memory;
}

/* ---- the cluster ---- */

static bool is_addressed(uint16_t host, uint16_t to)
{
	return to == host || to == PAXOS_TO_ALL || to == (host <= VOTERS ? PAXOS_TO_VOTERS : PAXOS_TO_OBSERVERS);
}

static void send_frame(uint16_t from, const struct agent_action *action)
{
	for (uint16_t to = 1; to <= HOSTS; to++) {
		if (to == from || !is_addressed(to, action->to))
			continue;
		struct frame *f = zeroed(sizeof(*f) + action->len);

		f->from = from;
		f->to = to;
		f->len = action->len;
		memcpy(f->bytes, action->bytes, action->len);
		*frames_end = f;
		frames_end = &f->next;
	}
}

static void step(uint16_t host, struct agent_event event)
{
	event.now_ns = now_ns;
	struct agent_actions actions = agent_step(hosts[host].agent, &event);

	for (unsigned i = 0; i < actions.n; i++) {
		ASSERT(actions.at[i].kind != ACTION_FATAL);
		if (actions.at[i].kind == ACTION_SEND)
			send_frame(host, &actions.at[i]);
	}
	hosts[host].wake_at_ns = actions.wake_at_ns;
	hosts[host].is_due = event.kind != AGENT_TURN || actions.again;
}

/* Delivers all frames, and gives a turn to each host that the event loop would wake. */
static void run_round(uint64_t takes_ns)
{
	now_ns += takes_ns;
	while (first_frame) {
		struct frame *f = first_frame;

		step(f->to,
		     (struct agent_event){ .kind = AGENT_FRAME, .from = f->from, .bytes = f->bytes, .len = f->len });
		first_frame = f->next;
		free(f);
	}
	frames_end = &first_frame;
	for (uint16_t host = 1; host <= HOSTS; host++) {
		if (now_ns >= hosts[host].wake_at_ns)
			step(host, (struct agent_event){ .kind = AGENT_TIME });
		if (!hosts[host].is_due && agent_may_sleep(hosts[host].agent))
			continue;
		agent_awake(hosts[host].agent);
		step(host, (struct agent_event){ .kind = AGENT_TURN });
	}
}

static void start_host(uint16_t host)
{
	struct agent_config config = {
		.self = host,
		.voters = { 1, 2, 3 },
		.n_voters = VOTERS,
		.bootstrap = true,
		.cluster = "training",
		.limits = agent_limits_for(ROWS),
		.heartbeat_ns = 20 * NS_PER_MS,
		.leader_lease_ns = 200 * NS_PER_MS,
		.host_lease_ns = NS_PER_S,
		.handover_max = 4,
		.handover_ns = NS_PER_MS,
		.keep_ns = 60 * NS_PER_S,
		.ask_ns = NS_PER_S,
		.seed = host,
		.nonce = host,
	};
	struct host *h = &hosts[host];
	const char *why;

	config.limits.sessions = SLOT;
	config.limits.requests = ROWS;
	config.limits.log_slots = 256;
	h->memory.private = zeroed(agent_private_size(&config.limits));
	h->memory.tables = zeroed(agent_tables_size(&config.limits));
	h->memory.arena = zeroed(agent_arena_size(&config.limits));
	h->rings = zeroed(MESSAGE_SEGMENT);
	int rc = agent_new(&h->agent, &config, &h->memory, now_ns, &why);

	ASSERT(rc == 0);
}

static void start_cluster(void)
{
	for (uint16_t host = 1; host <= HOSTS; host++)
		start_host(host);
	for (uint16_t host = 1; host <= HOSTS; host++) {
		struct wire_hello hello = agent_hello(hosts[host].agent);

		for (uint16_t other = 1; other <= HOSTS; other++)
			if (other != host)
				step(other,
				     (struct agent_event){ .kind = AGENT_LINK_UP, .from = host, .hello = &hello });
	}
	while (now_ns < 3 * NS_PER_S) /* The voters elect a leader, and all hosts register. */
		run_round(5 * NS_PER_MS);
	for (uint16_t host = 1; host <= HOSTS; host++)
		step(host, (struct agent_event){ .kind = AGENT_SESSION_OPEN,
						 .slot = SLOT,
						 .rings = hosts[host].rings,
						 .mailbox = mailbox_behind(hosts[host].rings),
						 .identity.pid = host });
}

/* ---- the programs ---- */

static void request(const struct host *h, const struct ring_request *r)
{
	bool has_room = ring_push(h->rings, r);

	ASSERT(has_room);
	arena_announce(h->memory.arena, h->memory.tables, SLOT);
}

/* The keys have 1 to about 150 bytes, so that short keys, and keys with one or two cells, all occur. */
static void acquire(const struct host *h, uint32_t call, unsigned key, uint8_t mode)
{
	struct ring_request r = { .op = REQUEST_ACQUIRE, .call = call, .mode = mode };

	r.key_len = (uint8_t)snprintf((char *)r.key, KEY_MAX, "%0*u", (int)(hash_mix(key) % 150), key);
	request(h, &r);
	unanswered++;
}

static void release(const struct host *h, const struct ring_completion *grant)
{
	struct gate_view gates = arena_view(h->memory.arena, h->memory.tables);
	struct gate_pass pass = { .gate = grant->gate, .slot = SLOT, .count = grant->count };
	enum gate_next next;

	if (!grant->gate) {
		request(h, &(struct ring_request){ .op = REQUEST_RELEASE, .call = CALL_NONE, .claim = grant->claim });
		return;
	}
	do
		next = gate_release(&gates, &pass, now_ns);
	while (next == GATE_AGAIN || next == GATE_WAKE);
	if (next == GATE_TELL)
		request(h, &(struct ring_request){ .op = REQUEST_GATE, .call = CALL_NONE, .gate = grant->gate });
}

/* Runs the cluster until all acquires are granted, and releases each lock at once. */
static void finish_acquires(void)
{
	for (unsigned round = 0; unanswered; round++) {
		struct ring_completion grant;

		ASSERT(round < ROUNDS_MAX);
		run_round(TURN_NS);
		for (const struct host *h = hosts + 1; h <= hosts + HOSTS; h++)
			for (; ring_take(h->rings, &grant); unanswered--) {
				ASSERT(grant.result == 0);
				release(h, &grant);
			}
	}
	run_round(TURN_NS);
}

static uint8_t mode_in(unsigned turn)
{
	return turn % 4 ? LOCK_MODE_EX : LOCK_MODE_PR;
}

int main(void)
{
	unsigned new_key = 0;

	start_cluster();
	for (unsigned turn = 0; turn < 200; turn++) {
		for (const struct host *h = hosts + 1; h <= hosts + HOSTS; h++)
			for (uint32_t call = 0; call < BURST; call++)
				acquire(h, call, new_key++, mode_in(turn));
		finish_acquires();
	}
	for (unsigned turn = 0; turn < 12000; turn++) {
		acquire(&hosts[1 + turn % HOSTS], 0, new_key++, mode_in(turn / HOSTS));
		finish_acquires();
	}
	for (unsigned turn = 0; turn < 2000; turn++) {
		for (uint16_t host = 1; host <= HOSTS; host++)
			acquire(&hosts[host], 0, turn % 3, mode_in(turn / 8));
		finish_acquires();
	}
	return 0;
}
