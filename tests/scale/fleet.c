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
#define TURN_LINKS 128u             /* A turn reads at most so many links, as net/loop/loop_epoll.c does, … */
#define LINK_BYTES 65536u           /* … and about so many bytes from each. */

/* Estimates of a voter's CPU time, which roughly give the leader's time per pair in docs/performance.md. */
#define MESSAGE_NS 8000ull    /* to send or receive a message */
#define STEP_NS 500ull        /* for each step, and for each frame that it sends */
#define BYTE_NS 2ull          /* to send or receive a byte */
#define APPLIED_BYTE_NS 20ull /* to apply a byte of commands */

/* One direction of a link. */
struct fleet_link {
	uint64_t sent_ns, changed_ns;
	struct delivery *held;        /* frames that are held back, oldest first */
	struct delivery_queue unread; /* frames that wait for a receiver whose steps take time */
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
static struct agent_limits small_limits(bool is_job)
{
	struct agent_limits l = agent_limits_for(HOSTS_MAX); /* room for one name per host */

	l.sessions = 2;
	l.requests = 64;
	l.log_slots = 1024;
	if (!is_job)
		l.value_max = 1408; /* just enough for the longest command */
	return l;
}

uint64_t fleet_bytes(unsigned n_hosts, bool is_job)
{
	struct agent_limits l = small_limits(is_job);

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
		free_deliveries(h->unsent.first);
	}
	free_deliveries(f->next_tick.first);
	for (unsigned i = 0; i < (f->n_hosts + 1u) * (f->n_hosts + 1u); i++) {
		free_deliveries(f->links[i].held);
		free_deliveries(f->links[i].unread.first);
	}
	free(f->links);
	free(f);
}

/* ---- CPU time ---- */

static bool takes_time(const struct fleet *f, uint16_t host)
{
	return f->slowdown && host <= f->n_voters;
}

static void spend(struct fleet *f, uint16_t host, uint64_t ns)
{
	if (takes_time(f, host))
		f->hosts[host].clock_ns += ns * f->slowdown;
}

/* ---- the network ---- */

static void enqueue(struct delivery_queue *q, struct delivery *d)
{
	*(q->first ? &q->last->next : &q->first) = d;
	q->last = d;
	d->next = NULL;
}

static struct delivery *dequeue(struct delivery_queue *q)
{
	struct delivery *d = q->first;

	q->first = d->next;
	return d;
}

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
	enqueue(takes_time(f, d->from) ? &f->hosts[d->from].unsent : &f->next_tick, d);
}

static void push(struct fleet *f, uint16_t from, uint16_t to)
{
	struct fleet_link *l = link_of(f, from, to);

	if (!l->held)
		return;
	if (l->sent_ns != f->now_ns) {
		f->hosts[from].traffic.messages++;
		f->hosts[to].traffic.received++;
		spend(f, from, MESSAGE_NS);
	}
	l->sent_ns = f->now_ns;
	while (l->held) {
		struct delivery *d = l->held;

		l->held = d->next;
		f->hosts[from].traffic.bytes += d->len;
		spend(f, from, STEP_NS + d->len * BYTE_NS);
		post(f, d);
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

	ASSERT(!takes_time(f, a) && !takes_time(f, b)); /* Their queues would have to be emptied. */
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

/* Keeps a frame until its receiver reads the link. */
static void keep_unread(struct fleet *f, struct delivery *d)
{
	struct fleet_host *h = &f->hosts[d->to];
	struct fleet_link *l = link_of(f, d->from, d->to);

	if (!l->unread.first)
		h->ready[h->n_ready++] = d->from;
	enqueue(&l->unread, d);
}

/* Reads the links that have waited longest. One that still has frames afterwards goes to the end of the list. */
static void read_links(struct fleet *f, uint16_t host)
{
	struct fleet_host *h = &f->hosts[host];

	for (unsigned n = MIN(h->n_ready, TURN_LINKS); n; n--) {
		uint16_t from = h->ready[0];
		struct delivery_queue *unread = &link_of(f, from, host)->unread;

		memmove(h->ready, h->ready + 1, --h->n_ready * sizeof(*h->ready));
		spend(f, host, MESSAGE_NS);
		for (size_t bytes = 0; unread->first && bytes < LINK_BYTES;) {
			struct delivery *d = dequeue(unread);

			bytes += d->len;
			spend(f, host, d->len * BYTE_NS);
			deliver(f, d);
			free(d);
		}
		if (unread->first)
			h->ready[h->n_ready++] = from;
	}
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
	case ACTION_LOG: f->hosts[host].was_suspended |= strstr(a->text, "event=suspended ") != NULL; break;
	case ACTION_BAD_PEER: errx(1, "host %u refuses host %u: %s", host, a->to, a->text);
	case ACTION_BANNED:
	case ACTION_FATAL: errx(1, "host %u: %s", host, a->text);
	default: break;
	}
}

/* Returns the bytes of the slots after `slot` that are chosen and still in the log. */
static uint64_t bytes_chosen_after(const struct paxos *p, uint64_t slot)
{
	uint64_t bytes = 0;

	for (slot = MAX(slot, p->memory->base); slot < p->memory->chosen; slot++)
		bytes += paxos_chosen_entry(p, slot + 1).len;
	return bytes;
}

void fleet_step(struct fleet *f, uint16_t host, struct agent_event event)
{
	struct fleet_host *h = &f->hosts[host];
	uint64_t applied = h->segments.tables->agreed.applied;
	bool has_led = agent_paxos(h->agent)->role == PAXOS_LEADING;
	struct agent_actions actions;

	event.now_ns = MAX(f->now_ns, h->clock_ns);
	actions = agent_step(h->agent, &event);
	f->elections += !has_led && agent_paxos(h->agent)->role == PAXOS_LEADING;
	if (takes_time(f, host))
		spend(f, host, STEP_NS + bytes_chosen_after(agent_paxos(h->agent), applied) * APPLIED_BYTE_NS);
	for (unsigned i = 0; i < actions.n; i++)
		carry_out(f, host, &actions.at[i]);
	h->wake_at_ns = actions.wake_at_ns;
	h->is_due = event.kind != AGENT_TURN || actions.again;
}

static struct agent_config config_of(const struct fleet *f, uint16_t host)
{
	static struct config defaults;

	memset(&defaults, 0, sizeof(defaults));
	(f->is_job ? config_job : config_defaults)(&defaults);
	return (struct agent_config){
		.self = host,
		.voters = { 1, 2, 3 },
		.n_voters = f->n_voters,
		.bootstrap = host <= f->n_voters,
		.stands_first = host == 1,
		.cluster = "fleet",
		.limits = small_limits(f->is_job),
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

	if (MAX(f->now_ns, h->clock_ns) >= h->wake_at_ns)
		fleet_step(f, host, (struct agent_event){ .kind = AGENT_TIME });
	for (unsigned i = 0; i < TURNS_MAX && h->is_due; i++)
		fleet_step(f, host, (struct agent_event){ .kind = AGENT_TURN });
}

/* Once the previous turn is over, sends its frames and takes the next. Like the real loop, a turn writes nothing to the
 * links before its end. */
static void run_timed_host(struct fleet *f, uint16_t host)
{
	struct fleet_host *h = &f->hosts[host];

	if (h->clock_ns > f->now_ns)
		return;
	while (h->unsent.first)
		enqueue(&f->next_tick, dequeue(&h->unsent));
	h->clock_ns = f->now_ns;
	read_links(f, host);
	run_host(f, host);
	h->longest_turn_ns = MAX(h->longest_turn_ns, h->clock_ns - f->now_ns);
}

void fleet_tick(struct fleet *f)
{
	struct delivery_queue arrived = f->next_tick;

	f->now_ns += FLEET_HOP_NS;
	f->next_tick.first = NULL;
	while (arrived.first) {
		struct delivery *d = dequeue(&arrived);

		if (takes_time(f, d->to)) {
			keep_unread(f, d);
		} else {
			deliver(f, d);
			free(d);
		}
	}
	for (uint16_t host = 1; host <= f->n_hosts; host++)
		if (f->hosts[host].agent)
			(takes_time(f, host) ? run_timed_host : run_host)(f, host);
}
