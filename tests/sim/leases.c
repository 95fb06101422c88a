/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks of host leases other than safety (oracle.c): no lock is granted on a lease that is nearly over, no host loses
 * its locks when the whole cluster is paused, and a planned change of leader does not extend a lost host's lease.
 */
#include "tests/sim/sim.h"
#include "tools/paxshmd/agent/replication/replication.h"

#define MOVES 4u /* leader changes per host lease */

/* ---- grants ---- */

bool leases_may_grant(const struct sim *s, const struct host *h)
{
	uint64_t trusted_ns = paxos_less_drift(s->plan.host_lease_ns, drift_bound(s->plan.told_ppm));

	return host_clock(s, h) + trusted_ns / 2 < h->memory.tables->deadline_boot_ns;
}

/* Checks that a host grants only in the first half of its lease. A restarted agent may publish earlier grants later. */
void leases_check_grant(struct sim *s, const struct host *h)
{
	CHECK(s, oracle_is_new(h) || leases_may_grant(s, h),
	      "host %u grants a lock, a permit or a name, and less than half of its lease is left", h->id);
}

static bool is_linked_to_voters(const struct sim *s, const struct host *h)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (id != h->id && s->host[id].votes &&
		    !(h->up[id] && s->link_state[MIN(id, h->id)][MAX(id, h->id)].is_up))
			return false;
	return true;
}

/* Whether `h` is a voter that has lost its vote. It will reconnect when it gets it back, which may delay elections. */
static bool is_rejoining(const struct host *h)
{
	return h->voter && !h->votes;
}

/* Whether the cluster is so healthy that elections succeed at the first attempt and leases are renewed quickly. */
static bool is_calm(const struct sim *s)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (!s->host[id].agent || !leases_may_grant(s, &s->host[id]) || !is_linked_to_voters(s, &s->host[id]) ||
		    is_rejoining(&s->host[id]))
			return false;
	return s->plan.latency_ns < MS && sim_trusted(s) && sim_leader(s);
}

/* ---- all hosts are paused, as when a scheduler suspends a job ---- */

void leases_pause_all(struct sim *s)
{
	if (!is_calm(s) || sim_chance(s, 1, 4))
		return;
	uint64_t lease_ns = s->plan.host_lease_ns, skew_ns = ONE_OF(s, 0, lease_ns / 20, lease_ns / 5);
	uint64_t from_ns = s->now_ns + sim_pick(s, 0, 20 * s->plan.latency_ns);
	uint64_t until_ns = from_ns + skew_ns + sim_pick(s, 0, ONE_OF(s, 1, 3) * lease_ns);

	for (unsigned id = 1; id <= s->n_hosts; id++) {
		struct event freeze = { .kind = EVENT_FREEZE, .a = (uint16_t)id };

		freeze.number = until_ns + sim_pick(s, 0, skew_ns);
		sim_at(s, from_ns + sim_pick(s, 0, skew_ns), freeze);
	}
	s->leases.thawed_ns = until_ns + skew_ns;
	sim_mark(s, MARK_ALL_PAUSED);
}

void leases_freeze(struct sim *s, struct host *h, uint64_t until_ns)
{
	trace(s, "host %u stands still until %.6f, with all others", h->id, (double)until_ns / 1e9);
	h->frozen_until = h->paused_until = until_ns;
}

void leases_check_refusal(struct sim *s, const struct host *h)
{
	CHECK(s, !s->leases.thawed_ns, "all hosts were paused together, and host %u says that there is no quorum",
	      h->id);
}

void leases_check_down(struct sim *s, uint16_t host)
{
	CHECK(s, !s->leases.thawed_ns, "all hosts were paused together, and host %u is declared down", host);
}

bool leases_pause_is_over(struct sim *s)
{
	uint64_t by_ns = s->leases.thawed_ns + 2 * s->plan.leader_lease_ns;

	if (!s->leases.thawed_ns)
		return true;
	for (unsigned id = 1; s->now_ns >= by_ns && id <= s->n_hosts; id++)
		CHECK(s, leases_may_grant(s, &s->host[id]),
		      "all hosts resumed %.3f s ago, and host %u has no new lease",
		      (double)(s->now_ns - s->leases.thawed_ns) / 1e9, id);
	if (s->now_ns < by_ns + 2 * s->plan.host_lease_ns) /* wait while a host could still be declared down */
		return false;
	s->leases.thawed_ns = 0;
	return true;
}

/* ---- the leader is moved ---- */

void leases_move_leader(struct sim *s)
{
	uint16_t leader = sim_leader(s);

	if (!leader)
		return;
	s->host[leader].hands_over = true;
	host_wake(s, &s->host[leader], 0);
}

/* Stops a random host other than the leader forever, provided that the rest can still elect a leader. */
void leases_lose_host(struct sim *s)
{
	uint16_t lost = (uint16_t)sim_pick(s, 1, s->n_hosts);
	unsigned votes = 0;

	if (!is_calm(s) || lost == sim_leader(s))
		return;
	for (unsigned id = 1; id <= s->n_hosts; id++)
		votes += id != lost && s->host[id].votes;
	if (2 * votes <= agent_paxos(s->host[lost].agent)->config.n_voters || votes < 2)
		return;
	trace(s, "host %u stands still for good, and the leader is moved again and again", lost);
	s->host[lost].paused_until = NEVER;
	s->leases.lost = lost;
	s->leases.lost_ns = s->now_ns;
	s->leases.move_ns = s->now_ns + 2 * s->plan.leader_lease_ns; /* by then the lost host cannot become leader */
}

bool leases_lost_host_is_down(struct sim *s)
{
	struct sim_leases *l = &s->leases;

	if (!l->lost)
		return true;
	if (!reference_alive(s, l->lost)) {
		sim_mark(s, MARK_DOWN_DESPITE_MOVES);
		return true;
	}
	if (sim_leader(s) && host_is_spared(s->host[sim_leader(s)].agent, l->lost))
		return true;
	CHECK(s, s->now_ns < l->lost_ns + sim_host_death_ns(s),
	      "host %u was lost %.3f s ago, and moves of the leader keep it from being declared down", l->lost,
	      (double)(s->now_ns - l->lost_ns) / 1e9);
	if (s->now_ns >= l->move_ns) {
		l->move_ns = s->now_ns + s->plan.host_lease_ns / MOVES;
		leases_move_leader(s);
	}
	return false;
}
