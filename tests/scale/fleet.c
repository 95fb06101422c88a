/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/scale/fleet.h"

#include <err.h>
#include <malloc.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config.h"

#define BESIDE_LOG_BYTES (1u << 20) /* memory that an agent touches apart from its log, at most */
#define TURNS_MAX 16u               /* most event loop iterations of a host in one tick, as in the real loop */

/* One direction of a link. */
struct fleet_link {
	uint64_t sent_ns, changed_ns;
	struct delivery *held; /* frames that are held back, oldest first */
	bool is_up;
	bool votes; /* the peer's hello said that it votes */
};

struct delivery {
	struct delivery *next;
	uint16_t from, to;
	size_t len; /* 0: not a frame, but a connection attempt by `from` */
	unsigned char bytes[];
};

static void *zeroed(size_t size)
{
	void *memory = calloc(1, size);

	if (!memory)
		err(1, "cannot allocate %zu bytes", size);
	return memory;
}

/* Returns small limits for an agent. Only the log is as long as in a job, because the leader's batches depend on it. */
static struct agent_limits small_limits(void)
{
	struct agent_limits l = agent_limits_for(HOSTS_MAX); /* room for one name per host */

	l.sessions = 2;
	l.requests = 64;
	l.log_slots = 1024;
	l.value_max = 1408; /* just enough for the longest command */
	return l;
}

uint64_t fleet_bytes(unsigned n_hosts)
{
	struct agent_limits l = small_limits();

	return n_hosts * (paxos_memory_size(l.log_slots, l.value_max) + BESIDE_LOG_BYTES);
}

struct fleet *fleet_new(unsigned n_hosts)
{
	struct fleet *f = zeroed(sizeof(*f));

	ASSERT(n_hosts > FLEET_VOTERS && n_hosts < HOSTS_MAX);
	/* Use mmap without huge pages, so that only the pages that are touched take memory. */
	mallopt(M_MMAP_THRESHOLD, 16 * 1024);
	prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
	f->n_hosts = n_hosts;
	f->n_voters = FLEET_VOTERS;
	f->now_ns = NS_PER_S;
	f->links = zeroed((n_hosts + 1ul) * (n_hosts + 1) * sizeof(*f->links));
	f->last = &f->first;
	return f;
}

static void free_deliveries(struct delivery *d)
{
	for (struct delivery *next; d; d = next) {
		next = d->next;
		free(d);
	}
}

void fleet_free(struct fleet *f)
{
	for (unsigned host = 1; host <= f->n_hosts; host++) {
		struct fleet_host *h = &f->hosts[host];

		agent_free(h->agent);
		free(h->segments.private);
		free(h->segments.tables);
		free(h->segments.arena);
	}
	free_deliveries(f->first);
	for (unsigned i = 0; i < (f->n_hosts + 1u) * (f->n_hosts + 1u); i++)
		free_deliveries(f->links[i].held);
	free(f->links);
	free(f);
}

/* ---- the network ---- */

static struct fleet_link *link_of(const struct fleet *f, uint16_t from, uint16_t to)
{
	ASSERT(to && to <= f->n_hosts);
	return &f->links[from * (f->n_hosts + 1) + to];
}

static struct delivery *delivery_new(uint16_t from, uint16_t to, const void *bytes, size_t len)
{
	struct delivery *d = zeroed(sizeof(*d) + len);

	*d = (struct delivery){ .from = from, .to = to, .len = len };
	if (len)
		memcpy(d->bytes, bytes, len);
	return d;
}

static void post(struct fleet *f, struct delivery *d)
{
	*f->last = d;
	f->last = &d->next;
}

static void push(struct fleet *f, uint16_t from, uint16_t to)
{
	struct fleet_link *l = link_of(f, from, to);

	if (!l->held)
		return;
	if (l->sent_ns != f->now_ns) {
		f->hosts[from].traffic.messages++;
		f->hosts[to].traffic.received++;
	}
	l->sent_ns = f->now_ns;
	for (; l->held; l->held = l->held->next) {
		f->hosts[from].traffic.bytes += l->held->len;
		post(f, l->held);
	}
}

/* Performs an ACTION_SEND or ACTION_PUSH for one receiver. */
static void send_to(struct fleet *f, uint16_t from, uint16_t to, const struct agent_action *a)
{
	struct fleet_link *l = link_of(f, from, to);
	struct delivery **end = &l->held;

	while (*end)
		end = &(*end)->next;
	if (l->is_up && a->kind == ACTION_SEND)
		*end = delivery_new(from, to, a->bytes, a->len);
	if (!a->is_held)
		push(f, from, to);
}

static void send_frame(struct fleet *f, uint16_t from, const struct agent_action *a)
{
	if (a->to < HOSTS_MAX) {
		send_to(f, from, a->to, a);
		return;
	}
	for (uint16_t to = 1; to <= f->n_hosts; to++)
		if (a->to == PAXOS_TO_ALL || link_of(f, from, to)->votes == (a->to == PAXOS_TO_VOTERS))
			send_to(f, from, to, a);
}

/* Connects two hosts. If they have a link already, both first see it go down. */
static void connect_hosts(struct fleet *f, uint16_t a, uint16_t b)
{
	const uint16_t ends[2] = { a, b };
	struct wire_hello hellos[2];

	for (unsigned i = 0; i < 2; i++) {
		struct fleet_link *l = link_of(f, ends[i], ends[!i]);
		bool was_up = l->is_up;

		l->is_up = false;
		free_deliveries(l->held);
		l->held = NULL;
		if (was_up)
			fleet_step(f, ends[i], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = ends[!i] });
		hellos[i] = agent_hello(f->hosts[ends[i]].agent);
	}
	for (unsigned i = 0; i < 2; i++) {
		*link_of(f, ends[i], ends[!i]) =
			(struct fleet_link){ .changed_ns = f->now_ns, .is_up = true, .votes = hellos[!i].votes };
		fleet_step(f, ends[i],
			   (struct agent_event){ .kind = AGENT_LINK_UP, .from = ends[!i], .hello = &hellos[!i] });
	}
}

/* Delivers `d`, unless its link changed in this tick. So two hosts that dial each other get only one link. */
static void deliver(struct fleet *f, const struct delivery *d)
{
	if (link_of(f, d->from, d->to)->changed_ns == f->now_ns || !f->hosts[d->to].agent)
		return;
	if (!d->len)
		connect_hosts(f, d->from, d->to);
	else
		fleet_step(
			f, d->to,
			(struct agent_event){ .kind = AGENT_FRAME, .from = d->from, .bytes = d->bytes, .len = d->len });
}

/* ---- hosts ---- */

static void carry_out(struct fleet *f, uint16_t host, const struct agent_action *a)
{
	switch (a->kind) {
	case ACTION_SEND:
	case ACTION_PUSH: send_frame(f, host, a); break;
	case ACTION_LINK:
		if (!link_of(f, host, a->to)->is_up && !f->has_firewall)
			post(f, delivery_new(host, a->to, NULL, 0));
		break;
	case ACTION_RELINK: post(f, delivery_new(host, a->to, NULL, 0)); break;
	case ACTION_BAD_PEER: errx(1, "host %u refuses host %u: %s", host, a->to, a->text);
	case ACTION_BANNED:
	case ACTION_FATAL: errx(1, "host %u: %s", host, a->text);
	default: break;
	}
}

void fleet_step(struct fleet *f, uint16_t host, struct agent_event event)
{
	struct fleet_host *h = &f->hosts[host];
	struct agent_actions actions;

	event.now_ns = f->now_ns;
	actions = agent_step(h->agent, &event);
	for (unsigned i = 0; i < actions.n; i++)
		carry_out(f, host, &actions.at[i]);
	h->wake_at_ns = actions.wake_at_ns;
	h->is_due = event.kind != AGENT_TURN || actions.again;
}

static struct agent_config config_of(const struct fleet *f, uint16_t host)
{
	static struct config defaults;

	config_defaults(&defaults);
	return (struct agent_config){
		.self = host,
		.voters = { 1, 2, 3 },
		.n_voters = f->n_voters,
		.bootstrap = host <= f->n_voters,
		.stands_first = host == 1,
		.cluster = "fleet",
		.limits = small_limits(),
		.heartbeat_ns = defaults.heartbeat_ms * NS_PER_MS,
		.leader_lease_ns = defaults.leader_lease_ms * NS_PER_MS,
		.host_lease_ns = defaults.host_lease_ms * NS_PER_MS,
		.drift_ppm = defaults.drift_ppm,
		.handover_max = defaults.handover_max,
		.handover_ns = defaults.handover_ms * NS_PER_MS,
		.keep_ns = f->keep_ns,
		.has_journal = f->is_pool && host == 1,
		.is_guest = f->is_pool && host != 1,
		.may_be_killed = f->is_pool && host != 1,
		.ask_ns = NS_PER_S,
		.seed = host,
		.nonce = host,
	};
}

void fleet_start(struct fleet *f, uint16_t host)
{
	struct fleet_host *h = &f->hosts[host];
	struct agent_config config = config_of(f, host);
	const char *why = NULL;

	h->segments.private = zeroed(agent_private_size(&config.limits));
	h->segments.tables = zeroed(agent_tables_size(&config.limits));
	h->segments.arena = zeroed(agent_arena_size(&config.limits));
	if (agent_new(&h->agent, &config, &h->segments, f->now_ns, &why))
		errx(1, "host %u does not start: %s", host, why ? why : "out of memory");
	for (uint16_t voter = 1; voter <= f->n_voters; voter++)
		if (voter != host && f->hosts[voter].agent)
			post(f, delivery_new(host, voter, NULL, 0));
}

static void run_host(struct fleet *f, uint16_t host)
{
	const struct fleet_host *h = &f->hosts[host];

	if (f->now_ns >= h->wake_at_ns)
		fleet_step(f, host, (struct agent_event){ .kind = AGENT_TIME });
	for (unsigned i = 0; i < TURNS_MAX && h->is_due; i++)
		fleet_step(f, host, (struct agent_event){ .kind = AGENT_TURN });
}

void fleet_tick(struct fleet *f)
{
	struct delivery *d = f->first, *next;

	f->now_ns += FLEET_HOP_NS;
	f->first = NULL;
	f->last = &f->first;
	for (; d; d = next) {
		next = d->next;
		deliver(f, d);
		free(d);
	}
	for (uint16_t host = 1; host <= f->n_hosts; host++)
		if (f->hosts[host].agent)
			run_host(f, host);
}
