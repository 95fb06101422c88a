/* SPDX-License-Identifier: Apache-2.0 */
/*
 * agent_rig: a test cluster of real agents in one process. The links lose nothing by default, the sessions' rings are
 * ordinary memory, and the test advances the clock. The agent's suites use it directly, and the library's through
 * tests/lib/testbed.h. Everything is static. tests/sim has the cluster with random faults.
 */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_RIG_H

#include <criterion/criterion.h>
#include <errno.h>
#include <setjmp.h>
#include <stdlib.h>
#include "shm/gate/arena.h"
#include "shm/atom.h"
#include "shm/session/ring.h"
#include "shm/snapshot/snapshot.h"
#include "tests/shm/table/table_check.h"
#include "tests/sim/inspect.h"
#include "tools/paxshmd/agent.h"

#ifndef HOSTS
#define HOSTS 3
#endif
#ifndef SLOTS
#define SLOTS 8
#endif

struct frame {
	uint16_t from, to;
	struct frame *next; /* the next frame that is held back on this link */
	size_t len;
	unsigned char bytes[];
};

struct host {
	struct agent_config config;
	struct agent_segments memory;
	struct agent *agent;
	struct session_rings *rings[SLOTS + 1];
	bool up, relinks;
	bool closed[SLOTS + 1], banned[SLOTS + 1];
	unsigned wakes, fatals, lines, heard; /* `lines` counts log lines, `heard` those with `listen_for` */
	/* The numbers of refused peers, of ACTION_LOOK and of ACTION_STOP. */
	unsigned refused, looks, stops;
	unsigned message_wakes;
	unsigned link_attempts, wanted_links; /* a count of ACTION_LINK; a bit per host that is still to link */
	unsigned links, unwanted_links;       /* a bit per host: open links; pending ACTION_UNLINKs */
	unsigned tidy_turns;                  /* turns that left clean-up work for later */
	struct agent_era_file record;         /* the era file on this host's disk */
	bool writes;                          /* a disk write is pending; `written` is its completion event */
	struct agent_event written;
	struct voter_list written_voters;
	struct frame *held[HOSTS + 1]; /* frames that are held back for batching, by receiver, oldest first */
};

static struct host hosts[HOSTS + 1];
static unsigned n_hosts;
static struct frame *queue[65536];
static unsigned queue_first, queue_end;
static uint64_t now_ns = NS_PER_S;
/* How many claims each host has room for, and the size of a part of a snapshot (0: the default). */
static uint32_t n_claims __attribute__((unused)) = 64, n_snapshot_part __attribute__((unused));
static const char *listen_for __attribute__((unused));
static unsigned n_voters __attribute__((unused));       /* hosts with higher ids are observers; 0: all vote */
static uint64_t clock_gap_ns __attribute__((unused));   /* offset of the wall clock; no lease depends on it */
static unsigned founders __attribute__((unused)) = ~0u; /* a bit per host that may bootstrap */
static uint64_t host_lease_ns __attribute__((unused)) = NS_PER_S;
static bool voters_change __attribute__((unused)); /* frames for voters go to the current voters, not the first ones */
static bool keeps_records __attribute__((unused)); /* voters keep an era file */
static int disk_error __attribute__((unused));     /* the result of each write of an era file */
static uint32_t n_range __attribute__((unused));   /* tokens per delegation; 0: the default */
static uint64_t keep_ns __attribute__((unused));   /* how long a host keeps an idle lock; 0: not at all */
static uint32_t n_log_slots __attribute__((unused)) = 64, n_relay_group __attribute__((unused));
static uint32_t n_window __attribute__((unused)) = 8;
static bool holds_frames __attribute__((unused));             /* false: frames are not held back for batching */
static bool observers_link_on_demand __attribute__((unused)); /* false: all hosts are linked from the start */
static unsigned firewall __attribute__((unused));             /* a bit per host that refuses observers' direct links */
static bool (*is_lost)(const struct frame *f) __attribute__((unused)); /* selects frames to drop; NULL: none */
static uint64_t suspended_ns __attribute__((unused));                  /* the lag of CLOCK_MONOTONIC behind now_ns */
/* Optional hooks of a test. prepare_host may change a new host's configuration, and supply its tables and arena. */
static void (*prepare_host)(struct host *h) __attribute__((unused));
static void (*before_actions)(struct host *h) __attribute__((unused));
static void (*on_action)(struct host *h, const struct agent_action *x) __attribute__((unused));

static inline bool is_voter(uint16_t host)
{
	return voters_change ? hosts[host].up && agent_paxos(hosts[host].agent)->config.votes
			     : host <= hosts[1].config.n_voters;
}

static inline bool belongs_to(uint16_t host, uint16_t to)
{
	switch (to) {
	case PAXOS_TO_ALL: return true;
	case PAXOS_TO_VOTERS: return is_voter(host);
	case PAXOS_TO_OBSERVERS: return !is_voter(host);
	default: return host == to;
	}
}

static inline void push_link(struct host *h, uint16_t to)
{
	for (; h->held[to]; h->held[to] = h->held[to]->next) {
		cr_assert_lt(queue_end, 65536);
		queue[queue_end++] = h->held[to];
	}
}

static inline void use_link(struct host *h, uint16_t to, const struct agent_action *x)
{
	struct frame **end = &h->held[to];

	if (x->kind == ACTION_SEND) {
		while (*end)
			end = &(*end)->next;
		*end = malloc(sizeof(**end) + x->len);
		**end = (struct frame){ .from = h->config.self, .to = to, .len = x->len };
		memcpy((*end)->bytes, x->bytes, x->len);
	}
	if (!x->is_held || !holds_frames)
		push_link(h, to);
}

static inline void carry_out(struct host *h, struct agent_actions actions)
{
	for (unsigned i = 0; i < actions.n; i++) {
		const struct agent_action *x = &actions.at[i];

		if (on_action)
			on_action(h, x);
		switch (x->kind) {
		case ACTION_SEND:
		case ACTION_PUSH:
			for (uint16_t to = 1; to <= n_hosts; to++)
				if (to != h->config.self && belongs_to(to, x->to))
					use_link(h, to, x);
			break;
		case ACTION_WAKE: h->wakes++; break;
		case ACTION_LOOK: h->looks++; break;
		case ACTION_STOP: h->stops++; break;
		case ACTION_WAKE_MESSAGE: h->message_wakes++; break;
		case ACTION_CLOSED: h->closed[x->slot] = true; break;
		case ACTION_BANNED: h->banned[x->slot] = true; break;
		case ACTION_FATAL: h->fatals++; break;
		case ACTION_BAD_PEER: h->refused++; break;
		case ACTION_RELINK: h->relinks = true; break;
		case ACTION_LINK:
			h->link_attempts++;
			h->wanted_links |= 1u << x->to;
			break;
		case ACTION_UNLINK: h->unwanted_links |= 1u << x->to; break;
		case ACTION_WRITE_ERA_FILE:
			h->writes = true;
			h->written = (struct agent_event){ .kind = AGENT_ERA_FILE_WRITTEN,
							   .era = x->era,
							   .history = x->history };
			h->written_voters = *x->voters;
			break;
		case ACTION_LOG:
			h->lines++;
			h->heard += listen_for && strstr(x->text, listen_for);
			break;
		default: break;
		}
	}
}

static inline struct agent_actions step(struct host *h, struct agent_event e)
{
	e.now_ns = now_ns;
	e.suspended_ns += suspended_ns;
	e.clock_gap_ns = clock_gap_ns;
	struct agent_actions actions = agent_step(h->agent, &e);

	h->tidy_turns += e.kind == AGENT_TURN && actions.tidies;
	if (before_actions)
		before_actions(h);
	carry_out(h, actions);
	return actions;
}

/* Delivers an agent-to-agent frame with this body to the host. */
static inline void give_frame(struct host *h, uint16_t from, const void *body, size_t len)
{
	static unsigned char frame[WIRE_FRAME_MAX];
	int whole = wire_put_agent(frame, sizeof(frame), body, len);

	cr_assert_gt(whole, 0);
	step(h, (struct agent_event){ .kind = AGENT_FRAME, .from = from, .bytes = frame, .len = (size_t)whole });
}

/* Closes the links of all running hosts to this one. */
static inline void lose_links(uint16_t host)
{
	for (uint16_t i = 1; i <= n_hosts; i++)
		if (i != host && hosts[i].up)
			step(&hosts[i], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = host });
}

/* Erases the host's memory, so that its next agent starts with new state, as after a reboot. */
static inline void erase_memory(struct host *h)
{
	memset(h->memory.private, 0, agent_private_size(&h->config.limits));
	memset(h->memory.tables, 0, agent_tables_size(&h->config.limits));
	memset(h->memory.arena, 0, agent_arena_size(&h->config.limits));
	h->config.bootstrap = false;
	h->config.nonce += 1000;
}

static inline void start_agent(struct host *h)
{
	const char *why = NULL;

	cr_assert_eq(agent_new(&h->agent, &h->config, &h->memory, now_ns, &why), 0, "%s", why ? why : "");
	h->up = true;
	for (uint32_t slot = 1; slot <= SLOTS; slot++)
		if (agent_has_session(h->agent, slot))
			step(h, (struct agent_event){ .kind = AGENT_SESSION_MAP,
						      .slot = slot,
						      .rings = h->rings[slot],
						      .mailbox = mailbox_behind(h->rings[slot]) });
}

static inline void link_to(struct host *h, uint16_t other)
{
	if (other == h->config.self || !hosts[other].up)
		return;
	struct wire_hello theirs = agent_hello(hosts[other].agent), ours = agent_hello(h->agent);

	h->links |= 1u << other;
	hosts[other].links |= 1u << h->config.self;
	step(h, (struct agent_event){ .kind = AGENT_LINK_UP, .from = other, .hello = &theirs });
	step(&hosts[other], (struct agent_event){ .kind = AGENT_LINK_UP, .from = h->config.self, .hello = &ours });
}

static inline void unlink_from(struct host *h, uint16_t other)
{
	if (!(h->links >> other & 1))
		return;
	h->links &= ~(1u << other);
	hosts[other].links &= ~(1u << h->config.self);
	step(h, (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = other });
	if (hosts[other].up)
		step(&hosts[other], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = h->config.self });
}

static inline void link_all(struct host *h)
{
	for (uint16_t i = 1; i <= n_hosts; i++)
		if (!observers_link_on_demand || is_voter(i) || is_voter(h->config.self))
			link_to(h, i);
}

static inline void change_links(struct host *h)
{
	unsigned wanted = firewall >> h->config.self & 1 ? 0 : h->wanted_links & ~firewall;
	unsigned unwanted = h->unwanted_links;

	h->wanted_links = h->unwanted_links = 0;
	for (uint16_t i = 1; i <= n_hosts; i++) {
		if (unwanted >> i & 1)
			unlink_from(h, i);
		if (wanted >> i & 1)
			link_to(h, i);
	}
}

static inline void make_cluster(unsigned n, uint32_t rows)
{
	n_hosts = n;
	for (uint16_t i = 1; i <= n; i++) {
		struct host *h = &hosts[i];
		struct agent_limits *l = &h->config.limits;

		*l = agent_limits_for(rows);
		l->sessions = SLOTS;
		l->requests = n_claims;
		l->log_slots = n_log_slots;
		l->window = n_window;
		l->value_max = 2048;
		h->config.self = i;
		h->config.n_voters = n_voters ? n_voters : n;
		for (uint16_t v = 0; v < h->config.n_voters; v++)
			h->config.voters[v] = v + 1;
		h->config.bootstrap = (i <= h->config.n_voters || !keeps_records) && founders >> i & 1;
		h->config.record.kept = keeps_records;
		strcpy(h->config.cluster, "test");
		h->config.heartbeat_ns = 20 * NS_PER_MS;
		h->config.leader_lease_ns = 200 * NS_PER_MS;
		h->config.host_lease_ns = host_lease_ns;
		h->config.drift_ppm = 1000;
		h->config.handover_max = 4;
		h->config.handover_ns = 10 * NS_PER_MS;
		h->config.keep_ns = keep_ns;
		h->config.range = n_range;
		h->config.ask_ns = NS_PER_S;
		h->config.snapshot_part = n_snapshot_part;
		h->config.relay_group = n_relay_group;
		h->config.seed = 7 + i;
		h->config.nonce = 100 + i;
		if (prepare_host)
			prepare_host(h);
		h->memory.private = calloc(1, agent_private_size(l));
		if (!h->memory.tables) {
			h->memory.tables = calloc(1, agent_tables_size(l));
			h->memory.arena = calloc(1, agent_arena_size(l));
		}
		start_agent(h);
	}
	for (uint16_t i = 1; i <= n; i++)
		link_all(&hosts[i]);
}

/* Frees the cluster, if there is one, so that a test can create another. */
static inline void free_cluster(void)
{
	for (uint16_t i = 1; i <= n_hosts; i++) {
		struct host *h = &hosts[i];

		agent_free(h->agent);
		free(h->memory.private);
		free(h->memory.tables);
		free(h->memory.arena);
		for (uint32_t slot = 1; slot <= SLOTS; slot++)
			free(h->rings[slot]);
		for (uint16_t to = 1; to <= n_hosts; to++)
			push_link(h, to);
		*h = (struct host){ 0 };
	}
	while (queue_first < queue_end)
		free(queue[queue_first++]);
	n_hosts = 0;
}

static inline void deliver_all(void)
{
	while (queue_first < queue_end) {
		struct frame *f = queue[queue_first++];

		if (hosts[f->to].up && hosts[f->from].up && !(is_lost && is_lost(f)))
			step(&hosts[f->to],
			     (struct agent_event){
				     .kind = AGENT_FRAME, .from = f->from, .bytes = f->bytes, .len = f->len });
		free(f);
	}
	queue_first = queue_end = 0;
}

static inline void write_record(struct host *h)
{
	h->writes = false;
	h->written.error = disk_error;
	if (!disk_error)
		h->record = (struct agent_era_file){ .exists = true,
						     .era = h->written.era,
						     .history = h->written.history,
						     .voters = h->written_voters };
	step(h, h->written);
}

/* Runs the agents and delivers their frames until nothing is left to do. The clock does not advance. */
static inline void settle(void)
{
	static unsigned n_settled;
	bool more = true;

	for (int round = 0; more && round < 1000; round++) {
		more = false;
		for (uint16_t i = 1; i <= n_hosts; i++)
			if (hosts[i].up)
				more |= step(&hosts[i], (struct agent_event){ .kind = AGENT_TURN }).again;
		for (uint16_t i = 1; i <= n_hosts; i++)
			if (hosts[i].up && hosts[i].writes)
				write_record(&hosts[i]);
		for (uint16_t i = 1; i <= n_hosts; i++)
			if (hosts[i].up && (hosts[i].wanted_links || hosts[i].unwanted_links))
				change_links(&hosts[i]);
		more |= queue_end > 0;
		deliver_all();
	}
	cr_assert(!more, "it never comes to rest");
	if (++n_settled > 1000 && n_settled % 31)
		return; /* in long tests, run the slow agent_check() only now and then */
	for (uint16_t i = 1; i <= n_hosts; i++) {
		const char *wrong = hosts[i].up ? agent_check(hosts[i].agent) : NULL;
		cr_assert(!wrong, "host %u: %s", i, wrong);
		cr_assert(!hosts[i].memory.tables->ready || !table_check(hosts[i].memory.tables));
	}
}

static inline void pass(uint64_t ms)
{
	for (uint64_t i = 0; i < ms; i += 5) {
		now_ns += 5 * NS_PER_MS;
		for (uint16_t h = 1; h <= n_hosts; h++)
			if (hosts[h].up)
				step(&hosts[h], (struct agent_event){ .kind = AGENT_TIME });
		settle();
		for (uint16_t h = 1; h <= n_hosts; h++)
			if (hosts[h].relinks) {
				hosts[h].relinks = false;
				link_all(&hosts[h]);
			}
	}
}

static inline uint32_t open_session_of(struct host *h, struct session_identity identity)
{
	uint32_t slot = agent_free_slot(h->agent);

	cr_assert_neq(slot, 0);
	free(h->rings[slot]); /* frees the rings of an earlier session in this slot */
	h->rings[slot] = calloc(1, MESSAGE_SEGMENT);
	h->closed[slot] = false;
	step(h, (struct agent_event){ .kind = AGENT_SESSION_OPEN,
				      .slot = slot,
				      .rings = h->rings[slot],
				      .mailbox = mailbox_behind(h->rings[slot]),
				      .identity = identity });
	return slot;
}

static inline uint32_t open_session(struct host *h, uint32_t pid)
{
	return open_session_of(h, (struct session_identity){ .pid = pid, .start = pid * 10ull });
}

static inline void request(struct host *h, uint32_t slot, struct ring_request r)
{
	cr_assert(ring_push(h->rings[slot], &r));
	arena_announce(h->memory.arena, h->memory.tables, slot);
}

static inline struct ring_request make_request(uint32_t op, uint32_t call, const char *key, uint32_t flags)
{
	struct ring_request r = { .op = op, .call = call, .flags = flags, .mode = 5, .key_len = (uint8_t)strlen(key) };

	memcpy(r.key, key, strlen(key));
	return r;
}

/* Posts an empty message to a lock's holder, as the library does. Returns the mailbox entry that gets the outcome. */
static inline const struct message_place *post_to_holder(struct host *h, uint32_t slot, const char *key)
{
	struct ring_request r = make_request(REQUEST_MESSAGE, CALL_NONE, key, 0);
	struct mailbox *box = mailbox_behind(h->rings[slot]);
	static uint64_t number;
	struct message_request m = { .to = MESSAGE_TO_HOLDER, .call = message_call(h->config.self, slot, 0, ++number) };

	box->places[0].word = message_word(number, MESSAGE_POSTED);
	box->used = 1;
	r.mode = 0;
	r.more = ring_slots(MESSAGE_REQUEST_HEAD);
	cr_assert(ring_push_long(h->rings[slot], &r, &m, MESSAGE_REQUEST_HEAD));
	arena_announce(h->memory.arena, h->memory.tables, slot);
	return &box->places[0];
}

static inline bool answered(struct host *h, uint32_t slot, struct ring_completion *ret)
{
	return ring_take(h->rings[slot], ret);
}

static inline struct ring_completion acquire(struct host *h, uint32_t slot, const char *key)
{
	struct ring_completion c = { .result = 1 };

	request(h, slot, make_request(REQUEST_ACQUIRE, 0, key, 0));
	settle();
	cr_assert(answered(h, slot, &c), "no grant");
	cr_assert_eq(c.result, 0);
	return c;
}

static inline struct gate_view gates_of(const struct host *h)
{
	return arena_view(h->memory.arena, h->memory.tables);
}

static inline void tell(struct host *h, uint32_t slot, uint32_t gate)
{
	request(h, slot, (struct ring_request){ .op = REQUEST_GATE, .call = CALL_NONE, .gate = gate });
}

/* Releases a lock as the library does, and tells the agent only if needed. Returns false if the lock was lost. */
static inline bool let_go(struct host *h, uint32_t slot, const struct ring_completion *c)
{
	struct gate_view v = gates_of(h);
	struct gate_pass p = { .gate = c->gate, .slot = slot, .count = c->count };

	for (;;)
		switch (gate_release(&v, &p, now_ns)) {
		case GATE_TELL: tell(h, slot, c->gate); return true;
		case GATE_DONE: return true;
		case GATE_WAKE: h->wakes++; break;
		case GATE_AGAIN: break;
		default: return false;
		}
}

static inline void release(struct host *h, uint32_t slot, const struct ring_completion *c)
{
	cr_assert(let_go(h, slot, c));
	settle();
}

static inline void acquire_and_release(struct host *h, uint32_t slot, const char *key)
{
	struct ring_completion c = acquire(h, slot, key);

	release(h, slot, &c);
}

/* Acquires an idle lock as the library does, without the agent. Returns false if the lock is not free. */
static inline bool take(struct host *h, uint32_t slot, uint32_t gate, struct ring_completion *ret)
{
	bool died = false;

	*ret = (struct ring_completion){ .gate = gate };
	if (!gate_take(&gates_of(h).gates[gate], slot, &ret->count, &died))
		return false;
	const struct gate_terms *t = tables_terms(h->memory.tables, gate);
	ret->token = t->base + (ret->count - t->opened_at) - 1;
	ret->serial = t->serial;
	ret->flags = died ? COMPLETION_DIED : 0;
	return true;
}

/* Returns the session that holds a gate, or 0. */
static inline uint32_t gate_owner_of(const struct host *h, uint32_t gate)
{
	uint32_t owner = gate_owner(gates_of(h).gates[gate].word);

	return owner == GATE_AGENT ? 0 : owner;
}

static inline uint32_t waiter_of(struct host *h, uint32_t slot)
{
	return (slot - 1) * h->memory.tables->records_each + 1;
}

/* Enters a gate's queue, as a program does. */
static inline struct gate_place stand(struct host *h, uint32_t slot, uint32_t gate)
{
	struct gate_view v = gates_of(h);
	struct gate_place p = { .gate = gate, .slot = slot, .record = waiter_of(h, slot) };
	enum gate_next next;

	while ((next = gate_arrive(&v, &p, now_ns)) == GATE_AGAIN)
		;
	cr_assert(next == GATE_WAITS || next == GATE_TELL, "%d", next);
	if (next == GATE_TELL)
		tell(h, slot, gate);
	return p;
}

static inline bool has_come(struct host *h, struct gate_place *p)
{
	struct gate_view v = gates_of(h);
	enum gate_next next;

	while ((next = gate_look(&v, p, false)) == GATE_AGAIN)
		;
	return next == GATE_MINE;
}

static inline void ready(unsigned n, uint32_t rows)
{
	make_cluster(n, rows);
	pass(1500);
	for (uint16_t i = 1; i <= n; i++) {
		cr_assert_eq(hosts[i].memory.tables->quorum, 1);
		cr_assert_neq(hosts[i].memory.tables->incarnation, 0);
	}
}

static inline uint16_t leader(void)
{
	return (uint16_t)hosts[1].memory.tables->leader;
}

static inline void equal_tables(void)
{
	for (uint16_t i = 2; i <= n_hosts; i++) {
		cr_assert_eq(hosts[i].memory.tables->agreed.applied, hosts[1].memory.tables->agreed.applied);
		cr_assert_eq(tables_hash(hosts[i].memory.tables), tables_hash(hosts[1].memory.tables));
	}
}

#endif
