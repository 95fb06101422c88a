/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quorum: tells programs and the system log whether this host hears a leader that a majority follows.
 *
 *   QUORUM_STANDS --no leader for longer than an election takes--> QUORUM_LEADERLESS --for a host lease--> QUORUM_NONE
 *         ^------------------------------------ a leader ----------------------------------------------------/
 *
 * A warning is logged when there has been no leader for SILENT_LEASES leader leases (a change of leader takes about
 * two), or when this host's lease has not been renewed for half of its length. Grants and reads stay valid until that
 * lease ends, so waiting calls are refused only then. Time in which this agent itself was paused does not count.
 */
#include "tools/paxshmd/agent/internal.h"
#include "shm/gate/lease_check.h"

#include <syslog.h>

#define SILENT_LEASES 10u

struct agent_votes agent_votes(const struct agent *a)
{
	struct agent_votes v = { .voters = a->state.header->voters.n, .needed = a->state.header->voters.n / 2 + 1 };

	for (uint32_t i = 0; i < v.voters; i++)
		v.votes += atom_load_relaxed(&tables_host(a->tables, a->state.header->voters.voters[i])->role) !=
			   HOST_VOTELESS;
	return v;
}

static void log_no_quorum(struct agent *a)
{
	unsigned long long silent_ms = (a->now_ns - a->quorum.last_heard_ns) / NS_PER_MS;
	struct agent_votes v = agent_votes(a);

	if (v.votes == v.voters)
		agent_log(a, LOG_WARNING, "event=no-quorum silent_ms=%llu", silent_ms);
	else
		agent_log(a, LOG_WARNING,
			  "event=no-quorum silent_ms=%llu text=\"%u of %u voters vote, %u are needed: see paxshmd(8)\"",
			  silent_ms, v.votes, v.voters, v.needed);
}

static void show(struct agent *a, uint32_t quorum)
{
	uint32_t before = atom_load_relaxed(&a->tables->quorum);

	if (quorum == before)
		return;
	atom_store_release(&a->tables->quorum, quorum);
	lease_publish_fresh(a->tables);
	if (quorum == QUORUM_STANDS)
		agent_log(a, LOG_NOTICE, "event=quorum leader=%u", a->paxos.leader);
	else if (before != QUORUM_LEADERLESS)
		log_no_quorum(a);
}

void quorum_begin(struct agent *a, uint64_t last_heard_ns)
{
	a->quorum.last_heard_ns = last_heard_ns;
}

void quorum_heard(struct agent *a, uint64_t at_ns)
{
	a->quorum.last_heard_ns = MAX(a->quorum.last_heard_ns, at_ns);
	a->quorum.ever_heard = true;
	a->quorum.is_unexpected = false;
}

void quorum_exclude_pause(struct agent *a, uint64_t ns)
{
	a->quorum.last_heard_ns += a->quorum.none ? 0 : ns;
	a->quorum.leaderless_ns += a->quorum.leaderless_ns ? ns : 0;
}

void agent_expect_no_quorum(struct agent *a)
{
	a->quorum.is_unexpected = !a->quorum.ever_heard;
}

/* Notes when a leader was last heard. A host with a lease goes by its renewals (leases.c), and a host without one by
 * the leader's heartbeats. */
static void note_leader(struct agent *a)
{
	if (a->paxos.leader && !a->leases.deadline_ns)
		quorum_heard(a, a->paxos.leader_heard_ns);
	if (a->leases.deadline_ns == NEVER)
		a->quorum.last_heard_ns = a->now_ns;
	if (a->paxos.leader)
		a->quorum.leaderless_ns = 0;
	else if (!a->quorum.leaderless_ns)
		a->quorum.leaderless_ns = a->now_ns;
}

static uint64_t log_leaderless_at_ns(const struct agent *a)
{
	return a->quorum.leaderless_ns + SILENT_LEASES * a->config.leader_lease_ns;
}

/* Returns whether there has long been no leader, or only one that does not hear this host and so renews nothing. */
static bool silent(const struct agent *a)
{
	uint64_t timeout_ns = MAX(SILENT_LEASES * a->config.leader_lease_ns, a->config.host_lease_ns / 2);

	return (a->quorum.leaderless_ns && a->now_ns >= log_leaderless_at_ns(a)) ||
	       a->now_ns - a->quorum.last_heard_ns >= timeout_ns;
}

/* Shows "no quorum" to programs while grants are refused. GRANTS_PAUSED is not shown, because it lasts only a
 * moment. */
static bool check_grants_paused(struct agent *a)
{
	if (a->grants_paused == GRANTS_PAUSED) {
		a->quorum.last_heard_ns = a->now_ns;
		return false;
	}
	if (a->quorum.none && atom_load_relaxed(&a->tables->quorum) == QUORUM_NONE)
		return false;
	a->quorum.none = true;
	atom_store_release(&a->tables->quorum, QUORUM_NONE);
	lease_publish_fresh(a->tables);
	return true;
}

bool quorum_check(struct agent *a)
{
	uint32_t shown = atom_load_relaxed(&a->tables->quorum); /* the previous agent may have stored it */

	if (a->grants_paused != GRANTS_ALLOWED)
		return check_grants_paused(a);
	note_leader(a);
	if (a->quorum.is_unexpected || a->now_ns - a->quorum.last_heard_ns >= a->config.host_lease_ns) {
		if (a->quorum.none || snapshot_installing(a))
			return false;
		a->quorum.none = true;
		show(a, QUORUM_NONE);
		return true;
	}
	if (a->quorum.ever_heard || shown != QUORUM_NONE) {
		a->quorum.none = false;
		if (silent(a))
			show(a, shown == QUORUM_STANDS ? QUORUM_LEADERLESS : shown);
		else if (!a->quorum.leaderless_ns || shown == QUORUM_NONE)
			show(a, QUORUM_STANDS);
	}
	return false;
}

uint64_t quorum_wake_at(const struct agent *a)
{
	uint64_t at = a->quorum.none ? NEVER : a->quorum.last_heard_ns + a->config.host_lease_ns;

	return a->quorum.leaderless_ns && log_leaderless_at_ns(a) > a->now_ns ? MIN(at, log_leaderless_at_ns(a)) : at;
}
