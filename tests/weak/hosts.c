/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tests/weak/hosts.h"

#include <poll.h>

#include "shm/gate/arena.h"
#include "shm/session/ring.h"

#define VOTER 1u
#define PIDS_EACH 100u

struct pending_event {
	struct pending_event *next;
	struct agent_event event;
	struct wire_hello hello;
	bool wants_hello; /* the agent must then greet the host that the event names */
	unsigned char bytes[];
};

static struct host hosts[HOSTS + 1];

struct program *program_of(unsigned pid)
{
	return &hosts[pid / PIDS_EACH].programs[pid % PIDS_EACH];
}

/* ---- links ---- */

static struct pending_event *post(struct host *to, struct agent_event e)
{
	struct pending_event *p = malloc(sizeof(*p) + e.len), **end = &to->inbox;

	ASSERT(p);
	*p = (struct pending_event){ .event = e };
	if (e.len)
		memcpy(p->bytes, e.bytes, e.len);
	p->event.bytes = p->bytes;
	p->event.hello = &p->hello;
	while (*end)
		end = &(*end)->next;
	*end = p;
	weak_send(&to->doorbell);
	return p;
}

static bool is_linked(const struct host *h, unsigned to)
{
	return h->links >> to & 1;
}

static struct pending_event *send_hello(const struct host *h, uint16_t to)
{
	struct wire_hello hello = agent_hello(h->agent);
	struct pending_event *p =
		post(&hosts[to], (struct agent_event){ .kind = AGENT_LINK_UP, .from = h->config.self });

	p->hello = hello;
	return p;
}

/* Replaces the link by a new one. It is up when the other host has answered with its own hello. */
static void connect_to(struct host *h, uint16_t to)
{
	h->links &= ~(1u << to);
	post(&hosts[to], (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = h->config.self });
	send_hello(h, to)->wants_hello = true;
}

static void send_frame(const struct host *h, const struct agent_action *x)
{
	struct agent_event frame = { .kind = AGENT_FRAME, .from = h->config.self, .bytes = x->bytes, .len = x->len };

	for (unsigned to = 1; to <= HOSTS; to++) {
		unsigned group = to == VOTER ? PAXOS_TO_VOTERS : PAXOS_TO_OBSERVERS;
		bool is_addressed = x->to == to || x->to == group || x->to == PAXOS_TO_ALL;

		if (is_addressed && is_linked(h, to) && !h->is_cut_off && !hosts[to].is_cut_off)
			post(&hosts[to], frame);
	}
}

/* ---- an agent's event loop ---- */

static void wake_mailbox(struct session_rings *rings, uint32_t call)
{
	struct mailbox *box = (struct mailbox *)(rings + 1);

	sys_futex_wake(call < MESSAGE_CALLS ? &box->places[call].bell.rung : &box->bell.rung, 1);
}

static void carry_out(struct host *h, const struct agent_action *x)
{
	switch (x->kind) {
	case ACTION_SEND: send_frame(h, x); break;
	case ACTION_WAKE: sys_futex_wake(&h->programs[x->slot].rings->bell[x->call], 1); break;
	case ACTION_WAKE_WAITER:
		sys_futex_wake(&arena_view(h->memory.arena, h->memory.tables).records[x->record].bell, 1);
		break;
	case ACTION_WAKE_MESSAGE: wake_mailbox(h->programs[x->slot].rings, x->call); break;
	case ACTION_LOOK: weak_send(&h->programs[x->slot].look); break;
	case ACTION_RELINK:
		post(h, (struct agent_event){ .kind = AGENT_LINK_DOWN, .from = x->to })->wants_hello = true;
		break;
	case ACTION_LOG:
		if (strstr(x->text, "gate.nonsense"))
			weak_fail("%s", x->text);
		break;
	case ACTION_BANNED:
	case ACTION_BAD_PEER:
	case ACTION_FATAL: weak_fail("%s", x->text);
	default: break;
	}
}

/* Returns whether the agent wants another turn. */
static bool step(struct host *h, struct agent_event e)
{
	e.now_ns = weak.now_ns;
	struct agent_actions actions = agent_step(h->agent, &e);

	for (unsigned i = 0; i < actions.n; i++)
		carry_out(h, &actions.at[i]);
	h->wake_ns = actions.wake_at_ns;
	return actions.again;
}

static void deliver(struct host *h, const struct pending_event *p)
{
	uint16_t from = p->event.from;
	bool was_linked = is_linked(h, from);

	switch (p->event.kind) {
	case AGENT_LINK_UP:
		h->links |= 1u << from;
		if (p->wants_hello)
			send_hello(h, from);
		step(h, p->event);
		break;
	case AGENT_LINK_DOWN:
		h->links &= ~(1u << from);
		if (p->wants_hello)
			connect_to(h, from);
		if (was_linked)
			step(h, p->event);
		break;
	default:
		if (was_linked || p->event.kind != AGENT_FRAME)
			step(h, p->event);
	}
}

static void work(struct host *h)
{
	for (struct pending_event *p; (p = h->inbox); free(p)) {
		weak_receive(&h->doorbell, 0);
		h->inbox = p->next;
		deliver(h, p);
	}
	if (weak.now_ns >= h->wake_ns)
		step(h, (struct agent_event){ .kind = AGENT_TIME });
	while (step(h, (struct agent_event){ .kind = AGENT_TURN }))
		;
}

static struct agent_event session_event(enum agent_event_kind kind, const struct program *p)
{
	return (struct agent_event){ .kind = kind,
				     .slot = p->pid % PIDS_EACH,
				     .rings = p->rings,
				     .mailbox = mailbox_behind(p->rings),
				     .identity = { .pid = p->pid, .start = program_start_time(p->pid) } };
}

/* Starts an agent, which continues with its predecessor's sessions, and connects it to the hosts up to `last_peer`. */
static void start_agent(struct host *h, uint16_t last_peer)
{
	const char *why = "";

	if (agent_new(&h->agent, &h->config, &h->memory, weak.now_ns, &why))
		weak_fail("%s", why);
	for (uint32_t slot = 1; slot <= SLOTS; slot++)
		if (agent_has_session(h->agent, slot))
			step(h, session_event(AGENT_SESSION_MAP, &h->programs[slot]));
	for (uint16_t to = 1; to <= last_peer; to++)
		if (to != h->config.self)
			connect_to(h, to);
}

static void serve(void *host)
{
	struct host *h = host;

	if (!h->agent)
		start_agent(h, HOSTS);
	for (;;) {
		work(h);
		if (!h->inbox && agent_may_sleep(h->agent)) {
			weak_receive(&h->doorbell, h->wake_ns);
			agent_awake(h->agent);
		}
	}
}

void hosts_spawn(void)
{
	for (unsigned i = 1; i <= HOSTS; i++)
		hosts[i].thread = weak_spawn(serve, &hosts[i], WEAK_DAEMON);
}

/* ---- faults ---- */

void program_report_death(struct program *p)
{
	post(p->host, (struct agent_event){ .kind = AGENT_SESSION_GONE, .slot = p->pid % PIDS_EACH });
}

void host_restart_agent(struct host *h)
{
	weak_kill(h->thread);
	h->agent = NULL;
	h->links = 0;
	h->inbox = NULL;
	h->thread = weak_spawn(serve, h, WEAK_DAEMON);
}

/* ---- forming the cluster ---- */

static void host_init(struct host *h, uint16_t id, const struct cluster_options *o)
{
	struct agent_limits limits = { table_capacity_for(32), SLOTS, o->claims, 64, 8, 2048 };

	h->config = (struct agent_config){ .self = id,
					   .voters = { VOTER },
					   .n_voters = 1,
					   .bootstrap = true,
					   .stands_first = id == VOTER,
					   .cluster = "test",
					   .limits = limits,
					   .heartbeat_ns = o->lease_ns / 50,
					   .leader_lease_ns = o->lease_ns / 5,
					   .host_lease_ns = o->lease_ns,
					   .drift_ppm = 1000,
					   .handover_max = 2,
					   .handover_ns = 10 * NS_PER_MS,
					   .keep_ns = o->lease_ns,
					   .range = o->tokens,
					   .ask_ns = NS_PER_S,
					   .seed = 7 + id,
					   .nonce = 100 + id };
	/* Only the agent uses its private memory, so the model need not watch that. */
	h->memory =
		(struct agent_segments){ weak_map(agent_private_size(&limits)), weak_alloc(agent_tables_size(&limits)),
					 weak_alloc(agent_arena_size(&limits)) };
	start_agent(h, id);
}

/* Does what paxshm_open() does after its handshake. The pid also serves as the session's socket and serial. */
static void open_session(struct host *h, uint32_t slot)
{
	static const uint32_t mine = 1;
	struct program *p = &h->programs[slot];
	struct paxshm_session *s = weak_alloc(sizeof(*s));
	unsigned pid = h->config.self * PIDS_EACH + slot;

	*p = (struct program){ .pid = pid, .host = h, .session = s, .rings = weak_alloc(MESSAGE_SEGMENT) };
	step(h, session_event(AGENT_SESSION_OPEN, p));
	*s = (struct paxshm_session){ .mine = &mine,
				      .tables = h->memory.tables,
				      .arena = h->memory.arena,
				      .rings = p->rings,
				      .rings_segment.size = MESSAGE_SEGMENT,
				      .view = arena_view(h->memory.arena, h->memory.tables),
				      .slot = slot,
				      .host = h->config.self,
				      .biased = true,
				      .serial = pid,
				      .socket = (int)pid,
				      .event_fd = -1,
				      .timer_fd = -1,
				      .agent_timeout_ns = 10 * NS_PER_S,
				      .self = { .pid = pid, .start = program_start_time(pid), .foreign_pids = true } };
	message_begin(s);
}

/* One side accesses these aligned words plainly, and their old and new values are both harmless. */
static void allow_known_races(struct tables *t)
{
	weak_allow_races(&t->host_lease_ns, sizeof(t->host_lease_ns));
	weak_allow_races(&t->agent_starts, sizeof(t->agent_starts));
	weak_allow_races(tables_slots(t), (SLOTS * GATE_RECORDS_EACH + 1) * sizeof(*tables_slots(t)));
}

/* Runs the agents in turn for two leases, in which they elect the leader and register. */
static void await_leases(uint64_t lease_ns)
{
	for (unsigned heartbeat = 0; heartbeat < 100; heartbeat++) {
		for (unsigned turn = 0; turn < 10 * HOSTS; turn++)
			work(&hosts[1 + turn % HOSTS]);
		weak_pass_time(lease_ns / 50);
	}
}

void hosts_init(const struct cluster_options *options)
{
	for (uint16_t i = 1; i <= HOSTS; i++)
		host_init(&hosts[i], i, options);
	await_leases(options->lease_ns);
	for (unsigned i = 1; i <= HOSTS; i++) {
		ASSERT(hosts[i].memory.tables->deadline_ns > weak.now_ns);
		allow_known_races(hosts[i].memory.tables);
		for (uint32_t slot = 1; slot <= SLOTS; slot++)
			open_session(&hosts[i], slot);
	}
}

/* ---- a session's descriptors; the linker redirects these calls, as for system.c ---- */

void program_await_event(struct program *p)
{
	weak_receive(&p->look, p->timer_ns);
}

ssize_t __wrap_send(int socket, const void *bytes, size_t len, int flags)
{
	(void)bytes, (void)flags;
	weak_send(&program_of(socket)->host->doorbell);
	return (ssize_t)len;
}

ssize_t __wrap_recv(int socket, void *ret, size_t cap, int flags)
{
	(void)ret, (void)cap, (void)flags;
	errno = EAGAIN;
	return weak_receive(&program_of(socket)->look, 0) ? 2 : -1;
}

/* No socket is ever hung up. */
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
	(void)fds, (void)n, (void)timeout_ms;
	return 0;
}

void __wrap_descriptor_set_timer(int fd, uint64_t serial, int is_absolute, uint64_t at_ns)
{
	(void)fd;
	program_of((unsigned)serial)->timer_ns = is_absolute ? at_ns : 0;
}

/* The library's other questions about its descriptors have one answer, whatever the arguments. */
#define ALWAYS_RETURNS(function, value) \
	int __wrap_##function(void) \
	{ \
		return value; \
	}

ALWAYS_RETURNS(descriptor_is_file, true);
ALWAYS_RETURNS(descriptor_is_timer, true);
ALWAYS_RETURNS(descriptor_is_watching, true);
ALWAYS_RETURNS(descriptor_watch, 0);
