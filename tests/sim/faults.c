/* SPDX-License-Identifier: Apache-2.0 */
/* Fault injection: the single faults, their random schedule, and their repair when the fault stage ends. */
#include "tests/sim/sim.h"

enum {
	FAULT_RESET,
	FAULT_PARTITION,
	FAULT_DEPOSE,
	FAULT_CLOG,
	FAULT_PAUSE,
	FAULT_FREEZE,
	FAULT_SLOW,
	FAULT_CRASH,
	FAULT_LOSE_MEMORY,
	FAULT_POWER,
	FAULT_DISK_FAILS,
	FAULT_LOSE_DISK,
	FAULT_OLD_DISK,
	FAULT_NEW_VOTERS,
	FAULT_OTHER_FILE,
	FAULT_LEAVE,
	FAULT_MOVE,
	FAULT_WITHHOLD,
	FAULT_KILL,
	FAULT_STOP,
	FAULT_NONSENSE,
	FAULT_DRIFT,
	FAULT_JUMP,
	FAULT_TEAR,
	FAULT_RELAY,
	FAULT_FORWARDER,
	FAULT_MISS_STOP,
	N_FAULTS
};

static struct host *some_host(struct sim *s)
{
	uint16_t leader = sim_leader(s);

	if (leader && sim_chance(s, 1, 3))
		return &s->host[leader];
	return &s->host[sim_pick(s, 1, s->n_hosts)];
}

static void happen_crash(struct sim *s)
{
	struct host *h = some_host(s);
	unsigned times = sim_chance(s, 1, 12) ? s->n_hosts : 1;

	for (; times; times--, h = &s->host[h->id % s->n_hosts + 1]) {
		if (!h->agent || h->crash != CRASH_NONE)
			continue;
		h->crash = (enum crash_point)sim_pick(s, CRASH_NONE, CRASH_AT_ACTION);
		h->crash_after = sim_pick(s, 0, sim_chance(s, 1, 2) ? 10 : 150);
		if (h->crash != CRASH_NONE)
			continue;
		sim_mark(s, MARK_CRASH_BETWEEN);
		host_die(s, h, sim_about(s, sim_chance(s, 1, 4) ? 500 * MS : 20 * MS));
	}
}

/* Whether the host may lose its memory now: unless the voters change in this run, a majority must keep its votes. A
 * host that is shutting down is about to lose its memory, and does not count towards that majority. */
static bool may_forget(const struct sim *s, const struct host *h)
{
	unsigned votes = 0;

	for (uint16_t id = 1; id <= s->n_hosts; id++)
		votes += s->host[id].votes && !s->host[id].leave_until;
	return s->reference.history && (!h->votes || s->plan.voters_ns || 2 * (votes - 1) > s->plan.voters);
}

static void happen_lose_memory(struct sim *s, struct host *h)
{
	if (may_forget(s, h))
		host_lose_memory(s, h);
}

/* Cuts the power of several hosts at once; in half of the cases, of all hosts. */
static void happen_power(struct sim *s)
{
	bool all = sim_chance(s, 1, 2);

	trace(s, "%s lose their power", all ? "all hosts" : "some hosts");
	sim_mark(s, all ? MARK_POWER_LOST_ALL : MARK_POWER_LOST);
	for (uint16_t id = 1; id <= s->n_hosts; id++)
		if (all || sim_chance(s, 2, 3))
			host_lose_memory(s, &s->host[id]);
	for (uint16_t id = 1; id <= s->n_hosts; id++) { /* give some of the dead hosts another disk or configuration */
		struct host *h = &s->host[id];

		if (h->agent)
			continue;
		if (s->plan.old_disk_ns && sim_chance(s, 1, 2) && disk_put_back(s, h))
			sim_mark(s, MARK_POWER_OLD_DISK);
		else if (s->plan.lose_disk_ns && sim_chance(s, 1, 6) && disk_lose(s, h))
			sim_mark(s, MARK_POWER_LOST_DISK);
		if (s->plan.other_file_ns && sim_chance(s, 1, 3))
			desired_misconfigure(s, h);
	}
}

/* Resets all connections, which loses frames in flight, and then cuts the power. */
static void happen_tear(struct sim *s)
{
	sim_mark(s, MARK_POWER_IN_CHANGE);
	for (uint16_t a = 1; a <= s->n_hosts; a++)
		for (uint16_t b = (uint16_t)(a + 1); b <= s->n_hosts; b++)
			network_reset(s, a, b);
	happen_power(s);
}

/* Gives `host` the newest list of voters. If `host` is 0, picks a new list and schedules its delivery to each host. */
static void happen_new_voters(struct sim *s, uint16_t host)
{
	if (host) {
		desired_configure(s, &s->host[host]);
		return;
	}
	if (!disks_know_history(s)) /* change no voters until the bootstrap has finished */
		return;
	desired_pick(s);
	for (uint16_t id = 1; id <= s->n_hosts; id++)
		sim_at(s, s->now_ns + sim_about(s, ONE_OF(s, 10 * MS, 200 * MS)),
		       (struct event){ .kind = EVENT_FAULT, .what = FAULT_NEW_VOTERS, .a = id });
}

/* Starts a clean shutdown of paxshmd. The host's programs continue with the state that the agent published last. */
static void happen_leave(struct sim *s)
{
	struct host *h = some_host(s);

	if (!h->agent || h->leave_until || !may_forget(s, h))
		return;
	trace(s, "host %u: is to stop", h->id);
	h->leave_until = s->now_ns + sim_about(s, ONE_OF(s, 10 * MS, 1 * SECOND, 1 * SECOND));
	host_wake(s, h, 0);
}

/* Pauses or resumes a host's grants, as when peers with another list of voters appear and disappear. */
static void happen_withhold(struct sim *s)
{
	struct host *h = some_host(s);

	h->grants_paused = h->grants_paused ? GRANTS_ALLOWED : (enum grants_paused)sim_pick(s, GRANTS_PAUSED, GRANTS_REFUSED);
	host_wake(s, h, 0);
}

static struct client *some_client(struct sim *s)
{
	unsigned at = (unsigned)sim_pick(s, 0, SIM_CLIENTS - 1);

	for (unsigned n = 0; n < SIM_CLIENTS; n++, at = (at + 1) % SIM_CLIENTS)
		if (s->client[at].state == CLIENT_OPEN || s->client[at].state == CLIENT_OPENING)
			return &s->client[at];
	return NULL;
}

static void happen_reset(struct sim *s)
{
	uint16_t a = (uint16_t)sim_pick(s, 1, s->n_hosts), b = (uint16_t)sim_pick(s, 1, s->n_hosts);

	if (a == b || !s->link_state[MIN(a, b)][MAX(a, b)].is_up)
		return;
	trace(s, "the connection of %u and %u is reset", a, b);
	sim_mark(s, MARK_LINK_RESET);
	network_reset(s, a, b);
}

static void happen_pause(struct sim *s)
{
	struct host *h = some_host(s);

	h->paused_until = MAX(h->paused_until, s->now_ns) + sim_about(s, ONE_OF(s, 5 * MS, s->plan.leader_lease_ns, s->plan.host_lease_ns));
	trace(s, "host %u is stopped until %.6f", h->id, (double)h->paused_until / 1e9);
	sim_mark(s, MARK_AGENT_PAUSED);
	if (h->paused_until - s->now_ns > 2 * s->plan.leader_lease_ns)
		sim_mark(s, h->leading ? MARK_LEADER_PAUSED_LONG : MARK_AGENT_PAUSED_LONG);
	if (h->paused_until - s->now_ns > s->plan.host_lease_ns)
		sim_mark(s, MARK_AGENT_PAUSED_LEASE);
}

/* Stops the agent and all programs of a host for a while. The host's clocks keep running. */
static void happen_freeze(struct sim *s)
{
	struct host *h = some_host(s);

	h->frozen_until = MAX(h->frozen_until, s->now_ns) + sim_about(s, ONE_OF(s, s->plan.leader_lease_ns, s->plan.host_lease_ns));
	h->paused_until = MAX(h->paused_until, h->frozen_until);
	trace(s, "host %u stands still until %.6f", h->id, (double)h->frozen_until / 1e9);
	sim_mark(s, MARK_HOST_FROZEN);
}

static void happen_slow(struct sim *s)
{
	uint16_t a = (uint16_t)sim_pick(s, 1, s->n_hosts), b = (uint16_t)sim_pick(s, 1, s->n_hosts);

	s->pipe[a][b].slow_ns = s->pipe[a][b].slow_ns ? 0 : sim_pick(s, 1, 3) * s->plan.leader_lease_ns / 2;
	if (s->pipe[a][b].slow_ns >= s->plan.leader_lease_ns)
		sim_mark(s, MARK_FRAME_LATE);
}

/* Kills a relay, stalls it, or resets its link to one host of its group. Each of these faults is temporary. */
static void happen_relay(struct sim *s)
{
	uint16_t leader = sim_leader(s), host = (uint16_t)sim_pick(s, 1, s->n_hosts), relay = 0;

	for (unsigned n = 0; leader && n < s->n_hosts && !relay; n++) {
		host = (uint16_t)(host % s->n_hosts + 1);
		relay = agent_relay_of(s->host[leader].agent, host);
	}
	if (!relay || !s->host[relay].agent)
		return;
	struct host *h = &s->host[relay];
	enum mark what = (enum mark)ONE_OF(s, MARK_RELAY_DIED, MARK_RELAY_STALLED, MARK_RELAY_LOST_LINK);

	trace(s, "host %u, the relay of %u: %s", relay, host, mark_texts[what].text);
	sim_mark(s, what);
	if (what == MARK_RELAY_DIED)
		host_die(s, h, sim_about(s, ONE_OF(s, 20 * MS, 500 * MS)));
	else if (what == MARK_RELAY_STALLED)
		h->paused_until = MAX(h->paused_until, s->now_ns + sim_about(s, 2 * s->plan.leader_lease_ns));
	else
		network_reset(s, relay, host);
}

/* Stalls the voter that forwards a direct hand-off, or crashes it at one of its next actions. It may then forward the
 * hand-off but never propose the RELEASE command that confirms it. */
static void happen_forwarder(struct sim *s, struct host *h)
{
	if (!h->agent || h->crash != CRASH_NONE)
		return;
	if (s->plan.crash_ns && sim_chance(s, 1, 2)) {
		sim_mark(s, MARK_FORWARDER_DIED);
		h->crash = CRASH_AT_ACTION;
		h->crash_after = sim_pick(s, 0, 2);
	} else if (s->plan.pause_ns) {
		sim_mark(s, MARK_FORWARDER_STALLED);
		h->paused_until = MAX(h->paused_until, s->now_ns + sim_about(s, 2 * s->plan.leader_lease_ns));
	}
}

/* Kills an agent for less than a lease. Often the others trim their logs meanwhile, so that it needs a snapshot. */
static void happen_miss_stop(struct sim *s, struct host *h)
{
	if (h->agent && !h->leading && sim_all_alive(s))
		host_die(s, h, sim_pick(s, 2, 5) * s->plan.host_lease_ns / 8);
}

/* ---- the schedule ---- */

static uint64_t mean_of(const struct sim *s, uint8_t what)
{
	const struct plan *p = &s->plan;
	const uint64_t means[N_FAULTS] = {
		[FAULT_RESET] = p->reset_ns,         [FAULT_PARTITION] = p->partition_ns,
		[FAULT_DEPOSE] = p->depose_ns,       [FAULT_CLOG] = p->clog_ns,
		[FAULT_FREEZE] = p->freeze_ns,       [FAULT_STOP] = p->stop_ns,
		[FAULT_DRIFT] = p->drift_ns,         [FAULT_JUMP] = p->jump_ns,
		[FAULT_PAUSE] = p->pause_ns,         [FAULT_SLOW] = p->slow_ns,
		[FAULT_CRASH] = p->crash_ns,         [FAULT_LOSE_MEMORY] = p->lose_memory_ns,
		[FAULT_POWER] = p->power_ns,         [FAULT_DISK_FAILS] = p->disk_fails_ns,
		[FAULT_LOSE_DISK] = p->lose_disk_ns, [FAULT_OLD_DISK] = p->old_disk_ns,
		[FAULT_NEW_VOTERS] = p->voters_ns,   [FAULT_OTHER_FILE] = p->other_file_ns,
		[FAULT_LEAVE] = p->leave_ns,         [FAULT_MOVE] = p->move_ns,
		[FAULT_WITHHOLD] = p->withhold_ns,   [FAULT_KILL] = p->kill_ns,
		[FAULT_NONSENSE] = p->nonsense_ns,   [FAULT_RELAY] = p->relay_fault_ns,
	};

	return means[what];
}

static void next_fault(struct sim *s, uint8_t what)
{
	if (mean_of(s, what))
		sim_at(s, s->now_ns + sim_about(s, mean_of(s, what)), (struct event){ .kind = EVENT_FAULT, .what = what });
}

void faults_start(struct sim *s)
{
	for (uint8_t what = 0; what < N_FAULTS; what++)
		next_fault(s, what);
}

/* Is called after a direct hand-off. If the sender cannot reach the leader, the receiver loses its memory now, so that
 * its incarnation ends before the cluster knows that it had the lock. */
void fault_passed_ahead(struct sim *s, uint16_t from, uint16_t to)
{
	uint16_t leader = sim_leader(s);

	if (!s->host[to].up[from])
		sim_mark(s, MARK_PASSED_AHEAD_ROUTED);
	if (leader && s->pipe[from][leader].blocked && s->plan.lose_memory_ns)
		sim_at(s, s->now_ns, (struct event){ .kind = EVENT_FAULT, .what = FAULT_LOSE_MEMORY, .a = to });
}

/* Sometimes lets only the RECALL leave the leader, so that its ACQUIRE is lost. Or it delays the holder's RELEASE while
 * the asker ends. */
void fault_recalled(struct sim *s, uint16_t leader, uint16_t holder, uint16_t asker)
{
	if (faults_over(s) || !sim_chance(s, 1, 4))
		return;
	if (s->plan.lose_memory_ns && sim_chance(s, 1, 2)) {
		partition_stall(s, holder, UINT32_MAX, s->plan.host_lease_ns / 2);
		sim_at(s, s->now_ns, (struct event){ .kind = EVENT_FAULT, .what = FAULT_LOSE_MEMORY, .a = asker });
	} else if (s->plan.partition_ns) {
		partition_stall(s, leader, ~(1u << holder), 4 * s->plan.leader_lease_ns);
	}
}

void fault_handoff_routed(struct sim *s, uint16_t through)
{
	struct event fault = { .kind = EVENT_FAULT, .what = FAULT_FORWARDER, .a = through };

	if (sim_chance(s, 1, 4))
		sim_at(s, s->now_ns + sim_pick(s, 0, s->plan.latency_ns), fault);
}

/* Kills the agent of a host that waits for this name, so that it misses the request to stop the name's program. */
void fault_stop_asked(struct sim *s, const struct agreed_name *n)
{
	if (n->n_queue && n->published.delegation)
		sim_at(s, s->now_ns, (struct event){ .kind = EVENT_FAULT, .what = FAULT_MISS_STOP, .a = n->queue[sim_pick(s, 0, n->n_queue - 1)].host });
}

/* Sometimes cuts the power just after a new list of voters is chosen, while few disks have that list. */
void fault_change_chosen(struct sim *s)
{
	if (s->plan.power_ns && s->plan.voters_ns && sim_chance(s, 1, 6))
		sim_at(s, s->now_ns + sim_pick(s, 0, ONE_OF(s, 1, 4) * s->plan.latency_ns), (struct event){ .kind = EVENT_FAULT, .what = FAULT_TEAR });
}

void fault_happen(struct sim *s, uint8_t what, uint16_t host)
{
	struct client *c;

	/* After the fault stage, inject only program kills and clock drift, and only while programs start calls. */
	if (sim_healing(s) || (faults_over(s) && what != FAULT_KILL && what != FAULT_DRIFT))
		return;
	switch (what) {
	case FAULT_RESET:
		happen_reset(s);
		break;
	case FAULT_PARTITION:
		partition_happen(s);
		break;
	case FAULT_DEPOSE:
		partition_depose(s);
		break;
	case FAULT_CLOG:
		partition_clog(s);
		break;
	case FAULT_FREEZE:
		happen_freeze(s);
		break;
	case FAULT_PAUSE:
		happen_pause(s);
		break;
	case FAULT_SLOW:
		happen_slow(s);
		break;
	case FAULT_CRASH:
		happen_crash(s);
		break;
	case FAULT_LOSE_MEMORY:
		happen_lose_memory(s, host ? &s->host[host] : some_host(s));
		break;
	case FAULT_POWER:
		happen_power(s);
		break;
	case FAULT_TEAR:
		happen_tear(s);
		break;
	case FAULT_FORWARDER:
		happen_forwarder(s, &s->host[host]);
		break;
	case FAULT_MISS_STOP:
		happen_miss_stop(s, &s->host[host]);
		break;
	case FAULT_RELAY:
		happen_relay(s);
		break;
	case FAULT_DISK_FAILS:
		disk_fail(s, some_host(s));
		break;
	case FAULT_LOSE_DISK:
		disk_lose(s, some_host(s));
		break;
	case FAULT_OLD_DISK:
		disk_put_back(s, some_host(s));
		break;
	case FAULT_OTHER_FILE: desired_misconfigure(s, some_host(s)); break;
	case FAULT_NEW_VOTERS: happen_new_voters(s, host); break;
	case FAULT_LEAVE:
		happen_leave(s);
		break;
	case FAULT_MOVE:
		leases_move_leader(s);
		break;
	case FAULT_WITHHOLD:
		happen_withhold(s);
		break;
	case FAULT_KILL:
		c = some_client(s);
		if (c)
			client_kill(s, c);
		break;
	case FAULT_STOP:
		c = some_client(s);
		if (c)
			client_stop(s, c, sim_about(s, ONE_OF(s, 5 * MS, s->plan.leader_lease_ns, s->plan.host_lease_ns)));
		break;
	case FAULT_NONSENSE:
		c = some_client(s);
		if (c)
			client_nonsense(s, c);
		break;
	case FAULT_DRIFT:
		clock_drift(s, &s->host[sim_pick(s, 1, s->n_hosts)]);
		break;
	case FAULT_JUMP:
		clock_leap(s, some_host(s));
		break;
	}
	if (!host)
		next_fault(s, what);
}

/* Repairs all faults. It also resets every link, so that agents resend the frames that were lost. */
void faults_heal(struct sim *s)
{
	partitions_end(s);
	for (uint16_t a = 1; a <= s->n_hosts; a++) {
		struct host *h = &s->host[a];

		clock_resume(s, h);
		h->grants_paused = GRANTS_ALLOWED;
		desired_configure(s, h);
		if (h->leave_until)
			host_lose_memory(s, h);
		if (!h->agent)
			sim_at(s, s->now_ns + sim_pick(s, 1, 50) * MS, (struct event){ .kind = EVENT_START, .a = a });
		h->paused_until = h->frozen_until = 0;
		h->run_at = NEVER;
		host_wake(s, h, 0);
		h->crash = CRASH_NONE;
		for (uint16_t b = 1; b <= s->n_hosts; b++)
			s->pipe[a][b].slow_ns = 0;
	}
	for (uint16_t a = 1; a <= s->n_hosts; a++)
		for (uint16_t b = (uint16_t)(a + 1); b <= s->n_hosts; b++)
			network_reset(s, a, b);
	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++) {
		c->stopped_until = 0;
		/* Kill corrupting programs, and all on a host with overwritten gates: those may wait forever. */
		if ((c->nonsense || s->host[c->host].scribbled) && (c->state == CLIENT_OPEN || c->state == CLIENT_OPENING))
			client_kill(s, c);
	}
	for (uint16_t id = 1; id <= s->n_hosts; id++)
		nonsense_ends(&s->host[id]);
}
