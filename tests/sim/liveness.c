/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The liveness stage. A majority of the voters is healthy and connected, and the other hosts are permanently broken in
 * various ways. The healthy hosts must make progress: after a settling time none reports a lost quorum, the leader is
 * stable, sessions of dead programs end, and every call is answered once programs start no new ones.
 *
 *     begin            settled             quiet                      still                     over
 *       | a new leader    | programs go on    | only shared calls start;  | each call is answered   |
 *       |                 |                   | exclusive waiters must    |                         |
 *       |                 |                   | not starve                |                         |
 */
#include "tests/sim/sim.h"
#include "tools/paxshmd/agent/replication/voters/voters.h"

#define ROUNDS 20u /* how long the cluster may take to recover, in leader leases */
/* How long a host that falls silent while it receives a snapshot can delay the other hosts. */
#define COPY_NS (25 * s->plan.heartbeat_ns + SECOND)
#define LIVE_NS (1500 * MS)     /* how long programs keep starting calls after the recovery */
#define ANSWER_NS (20 * SECOND) /* limit for answering all calls, which may queue behind slow holders */
#define SESSION_NS (2 * SECOND) /* limit for ending the session of a dead program */
#define SLACK_NS (300 * MS)     /* allowance for reconnecting at the start of the stage, and for clock drift */
#define NEW_LEADERS_MAX 1u      /* how many new leaders are allowed after the recovery */

/* ---- choosing the healthy hosts ---- */

static bool healthy(const struct sim *s, uint16_t id) { return s->host[id].broken == HEALTHY; }

/* Whether the host can vote. One that has bootstrapped a cluster of its own does not count: it will lose its vote.
 * Nor does one that has not applied the first command of its era, because it may be about to give up (era.c). */
static bool has_vote(const struct host *h)
{
	const struct tables *t = h->memory.tables;

	return h->votes && disk_knows_votes(h) && (!era_of(h->promised) || t->agreed.history);
}

static unsigned voters_with_memory(const struct sim *s)
{
	unsigned n = 0;

	for (uint16_t id = 1; id <= s->n_hosts; id++)
		n += has_vote(&s->host[id]);
	return n;
}

static enum broken some_way(struct sim *s)
{
	return (enum broken)sim_pick(s, BROKEN_CRASHED, BROKEN_BEHIND - 1);
}

/* Chooses hosts to break, sparing a majority. Each gets its own fault, or all reach only one healthy voter. */
static void choose(struct sim *s)
{
	unsigned left = voters_with_memory(s), needed = s->plan.voters / 2 + 1;
	uint16_t id = (uint16_t)sim_pick(s, 1, s->n_hosts);
	bool bridge = s->plan.voters >= 5 && sim_chance(s, 1, 3);

	for (unsigned n = 0; n < s->n_hosts; n++, id = id % s->n_hosts + 1) {
		struct host *h = &s->host[id];
		bool may = left < needed ? !h->voter : !has_vote(h) || left > needed;

		if (!may || sim_chance(s, 1, 5))
			continue;
		left -= has_vote(h);
		h->broken = bridge ? BROKEN_BEHIND : some_way(s);
	}
}

/* ---- breaking the other hosts ---- */

static uint16_t some_healthy(struct sim *s)
{
	uint16_t id = (uint16_t)sim_pick(s, 1, s->plan.voters);

	while (!healthy(s, id) || !s->host[id].voter)
		id = (uint16_t)(id % s->plan.voters + 1);
	return id;
}

static void cut_off(struct sim *s, uint16_t id, bool deaf, bool mute, uint16_t but)
{
	for (uint16_t other = 1; other <= s->n_hosts; other++) {
		if (!healthy(s, other) || other == but)
			continue;
		if (deaf)
			partition_block(s, &s->breakage, other, id);
		if (mute)
			partition_block(s, &s->breakage, id, other);
	}
}

static void break_host(struct sim *s, struct host *h, uint16_t middle)
{
	static const char *const ways[N_BROKEN] = { "healthy", "crashed", "crashed and has lost its memory", "stopped", "cut off",
						    "sends and hears nothing", "hears and sends nothing", "reached by one other only" };

	trace(s, "host %u is broken for good: %s", h->id, ways[h->broken]);
	sim_mark(s, MARK_BROKEN_CRASHED + h->broken - BROKEN_CRASHED);
	switch (h->broken) {
	case BROKEN_CRASHED:
		if (h->agent)
			host_die(s, h, 0);
		break;
	case BROKEN_LOST:
		host_lose_memory(s, h);
		break;
	case BROKEN_STOPPED:
		h->paused_until = NEVER;
		break;
	case BROKEN_CUT:
		cut_off(s, h->id, true, true, 0);
		break;
	case BROKEN_DEAF:
		cut_off(s, h->id, true, false, 0);
		break;
	case BROKEN_MUTE:
		cut_off(s, h->id, false, true, 0);
		break;
	case BROKEN_BEHIND:
		cut_off(s, h->id, true, true, middle);
		break;
	case HEALTHY:
	case N_BROKEN:
		break;
	}
}

void liveness_begin(struct sim *s)
{
	uint16_t middle;

	faults_heal(s); /* repair all earlier faults before hosts are broken below */
	s->live_since = s->now_ns;
	s->live_settled = s->now_ns + ROUNDS * s->plan.leader_lease_ns + COPY_NS;
	s->live_still = NEVER;
	s->live_leaderships = 0;
	sim_mark(s, MARK_LIVENESS);
	if (voters_with_memory(s) < s->plan.voters / 2 + 1)
		s->live_settled += sim_era_ns(s) + disks_retry_ns(s);
	s->live_quiet = s->live_settled + LIVE_NS;
	choose(s);
	middle = some_healthy(s);
	for (uint16_t id = 1; id <= s->n_hosts; id++) {
		struct host *h = &s->host[id];

		if (!healthy(s, id))
			break_host(s, h, middle);
		else if (!h->agent)
			sim_at(s, s->now_ns + sim_pick(s, 1, 50) * MS, (struct event){ .kind = EVENT_START, .a = id });
	}
}

void liveness_end(struct sim *s)
{
	for (uint16_t a = 1; a <= s->n_hosts; a++) {
		struct host *h = &s->host[a];

		for (uint16_t b = 1; b <= s->n_hosts; b++)
			partition_unblock(s, &s->breakage, a, b);
		h->broken = HEALTHY;
		if (!h->agent)
			sim_at(s, s->now_ns + sim_pick(s, 1, 50) * MS, (struct event){ .kind = EVENT_START, .a = a });
	}
}

/* ---- checks that the healthy hosts make progress ---- */

uint64_t sim_era_ns(const struct sim *s)
{
	return 2 * (s->plan.leader_lease_ns + s->plan.host_lease_ns) + SECOND;
}

uint64_t sim_host_death_ns(const struct sim *s)
{
	uint64_t lease_ns = s->plan.host_lease_ns; /* plus the drift of a slow clock, below */

	lease_ns += lease_ns / 1000000 * 2 * (uint64_t)s->plan.drift_ppm;
	return lease_ns + 2 * s->plan.leader_lease_ns + SLACK_NS;
}

/* Whether the host reaches the leader. If not, it need not make progress: a half-connected host may validly lead. */
static bool reaches_leader(const struct sim *s, uint16_t id)
{
	uint16_t leader = sim_leader(s);

	return leader && !s->breakage.blocks[id][leader] && !s->breakage.blocks[leader][id];
}

bool liveness_settled(const struct sim *s, const struct host *h)
{
	/* Only voters count: observers get every 15th heartbeat, which may be too rare for a short host lease. */
	return s->stage == STAGE_LIVENESS && s->now_ns >= s->live_settled && healthy(s, h->id) && h->voter && reaches_leader(s, h->id);
}

static void check_leaderships(struct sim *s)
{
	if (!s->live_leaderships && s->now_ns >= s->live_settled)
		s->live_leaderships = s->leaderships;
	CHECK(s, !s->live_leaderships || s->leaderships - s->live_leaderships <= NEW_LEADERS_MAX,
	      "leaders do not stay: %u began since the cluster had %.3f s to settle",
	      (unsigned)(s->leaderships - s->live_leaderships), (double)(s->live_settled - s->live_since) / 1e9);
}

/* Checks that the agent of a healthy host ends the session of a dead program in time. */
static void check_dead(struct sim *s)
{
	char text[2048];

	for (struct client *c = s->client; c < s->client + SIM_CLIENTS; c++) {
		uint64_t since = MAX(c->gone_ns, s->live_settled);

		CHECK(s, c->state != CLIENT_DEAD || !c->kept || !healthy(s, c->host) || s->now_ns < since + SESSION_NS || !reaches_leader(s, c->host),
		      "a program died %.3f s ago and its session is not over: %s", (double)(s->now_ns - c->gone_ns) / 1e9,
		      (client_describe(s, c, text, sizeof(text)), text));
	}
}

/* Whether the host can never renew its lease, so that the cluster must take its locks back. */
static bool lost_for_good(const struct sim *s, uint16_t id)
{
	const struct host *h = &s->host[id];

	return host_stays_dead(h) || h->broken == BROKEN_STOPPED || h->broken == BROKEN_CUT || h->broken == BROKEN_MUTE;
}

/* Whether a lost host must give the lock up. The leader of a job waits until another host wants it. */
static bool must_yield(const struct sim *s, const struct key *k, uint16_t id)
{
	bool is_wanted = !s->host[sim_leader(s)].config.may_be_killed;

	for (unsigned i = 0; i < k->lock.n_queue; i++)
		is_wanted |= k->lock.queue[i].host != id && reference_alive(s, k->lock.queue[i].host) == k->lock.queue[i].incarnation;
	return is_wanted && lost_for_good(s, id);
}

static uint16_t lost_owner(const struct sim *s, const struct key *k)
{
	if (k->lock.delegation && must_yield(s, k, k->lock.host))
		return k->lock.host;
	for (unsigned i = 0; i < k->lock.n_shares; i++)
		if (must_yield(s, k, k->lock.share[i].of.host))
			return k->lock.share[i].of.host;
	return 0;
}

/* Checks that lost hosts lose their locks in time. The limit allows for a snapshot to a majority, a full host lease
 * after the last election, and the commands that free a host's idle locks in small batches. */
static bool dead_hosts_have_nothing(struct sim *s)
{
	uint64_t by_ns = MAX(s->live_since, s->elected_ns) + COPY_NS + sim_host_death_ns(s) +
			 s->plan.limits.capacity.rows * 4 * MS;

	for (const struct key *k = s->key + 1; k <= s->key + s->n_keys; k++) {
		if (!lost_owner(s, k))
			continue;
		CHECK(s, s->now_ns < by_ns, "host %u is broken since %.3f s and still has %s", lost_owner(s, k), (double)(s->now_ns - s->live_since) / 1e9,
		      trace_key(k));
		return false;
	}
	return true;
}

/* Whether the lock table has enough wait entries for all hosts. Each shared holder occupies one, so with too few an
 * exclusive request may be refused, or retry forever at its gate. */
static bool all_can_queue(const struct sim *s)
{
	return s->plan.limits.capacity.waits >= (s->n_hosts + (s->plan.p_permit ? SIM_LIMIT_MAX : 0)) * MIN(s->n_keys, s->plan.limits.capacity.rows);
}

bool liveness_shares(const struct sim *s, uint16_t host)
{
	return all_can_queue(s) && s->stage == STAGE_LIVENESS && s->now_ns >= s->live_quiet && s->now_ns < s->live_still && s->plan.p_share && healthy(s, host) &&
	       reaches_leader(s, host);
}

static bool finished(const struct sim *s, const struct client *c)
{
	if (c->state == CLIENT_FREE || !healthy(s, c->host) || !reaches_leader(s, c->host))
		return true;
	if (c->state != CLIENT_OPEN)
		return c->state == CLIENT_DEAD && !c->kept;
	if (c->nonsense)
		return true;
	for (const struct thread *t = c->thread; t < c->thread + c->n_threads; t++)
		if (t->state != THREAD_IDLE && !(c->closing && t->state != THREAD_CLOSES) && !(t->sharing.wants && s->now_ns < s->live_still))
			return false;
	return true;
}

bool liveness_look(struct sim *s)
{
	const struct client *busy = NULL;
	char text[2048];

	check_leaderships(s);
	if (s->now_ns >= s->live_settled)
		check_dead(s);
	if (s->now_ns < s->live_quiet)
		return false;
	CHECK(s, sim_leader(s), "a majority is healthy, and nobody leads");
	for (unsigned i = 0; i < SIM_CLIENTS && !busy; i++)
		if (!finished(s, &s->client[i]))
			busy = &s->client[i];
	if (!busy && s->now_ns < s->live_still)
		s->live_still = s->now_ns;
	/* Extend the time limit for the case that all threads hold one lock in turn. */
	uint64_t limit_ns = ANSWER_NS + s->plan.hold_ns * s->plan.clients * s->plan.threads;

	if (busy && s->now_ns - (s->live_still == NEVER ? s->live_quiet : s->live_still) > limit_ns) {
		client_describe(s, busy, text, sizeof(text));
		sim_fail(s, "a majority is healthy, and a call was not answered within %llu s: %s", (unsigned long long)(limit_ns / SECOND), text);
	}
	return dead_hosts_have_nothing(s) && !busy;
}
