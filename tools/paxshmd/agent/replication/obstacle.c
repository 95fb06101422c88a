/* SPDX-License-Identifier: Apache-2.0 */
/*
 * obstacle: why this host cannot serve its programs, and which of their requests are refused instead of waiting.
 *
 * quorum.c knows whether a leader is heard. But a host may hear one and still get no lease, or never see its commands
 * applied. So this file measures progress, whatever holds it up: a host serves while it has a lease and its oldest
 * command is not stuck.
 */
#include "tools/paxshmd/agent/internal.h"

#define ID_IN_USE_NS (5 * NS_PER_S) /* a refused host connects again within this time */
#define FULL_HEARTBEATS 5u          /* a pool counts as full for so long after its voter has said so */
#define ELECTION_LEASES 10u         /* leader leases: longer than a change of leader takes */

void obstacle_id_in_use(struct agent *a)
{
	a->obstacles.id_in_use_until_ns = a->now_ns + ID_IN_USE_NS;
}

void obstacle_journal_full(struct agent *a)
{
	a->obstacles.journal_full_until_ns = a->now_ns + FULL_HEARTBEATS * a->config.heartbeat_ns;
}

void obstacle_pool_gone(struct agent *a)
{
	a->obstacles.is_pool_gone = a->config.is_guest;
}

static bool journal_is_full(const struct agent *a)
{
	return a->now_ns < a->obstacles.journal_full_until_ns;
}

void obstacle_exclude_pause(struct agent *a, uint64_t ns)
{
	a->obstacles.served_ns += a->obstacles.served_ns ? ns : 0;
}

static uint64_t stalled_ns(const struct agent *a)
{
	return a->now_ns - a->obstacles.served_ns;
}

bool obstacle_lasts(const struct agent *a)
{
	return journal_is_full(a) || stalled_ns(a) >= ELECTION_LEASES * a->config.leader_lease_ns;
}

static void note_progress(struct agent *a)
{
	const struct agent_state_header *p = a->state.header;
	struct obstacles *o = &a->obstacles;

	if (!o->served_ns || journal_is_full(a) ||
	    (leases_valid(a) && (p->first_number == p->next_number || p->first_number != o->first_number)))
		o->served_ns = a->now_ns;
	o->first_number = p->first_number;
}

/* Returns which resource is exhausted, if any. Rows that only keep an owner-died flag count as free, because a new lock
 * can replace them. */
static enum obstacle find_lack(const struct agent *a)
{
	const struct agent_state_header *p = a->state.header;

	if (tokens_are_refused(a))
		return OBSTACLE_TOKENS;
	if (a->tables->agreed.rows_used - a->tables->agreed.died_count >= a->tables->n_rows)
		return OBSTACLE_ROWS;
	return MAX(p->requests_used, p->locks_used) >= p->n_requests ? OBSTACLE_CLAIMS : OBSTACLE_NONE;
}

static enum obstacle find(const struct agent *a)
{
	if (journal_is_full(a))
		return OBSTACLE_JOURNAL_FULL;
	if (leases_valid(a))
		return stalled_ns(a) >= a->config.host_lease_ns / 2 ? OBSTACLE_BEHIND : find_lack(a);
	if (a->now_ns < a->obstacles.id_in_use_until_ns)
		return OBSTACLE_ID_IN_USE;
	if (a->grants_paused != GRANTS_ALLOWED)
		return OBSTACLE_WITHHELD;
	if (!a->state.header->incarnation && a->waits_for &&
	    host_table_alive(a->tables, a->config.self) == a->waits_for)
		return OBSTACLE_PREDECESSOR;
	return OBSTACLE_NO_LEASE;
}

/* Returns which requests to refuse. Blocking requests are refused only after two host leases, because a rebooted host
 * may wait a little longer than one lease for its earlier incarnation to end, and with PAXSHM_FAIL a refusal would
 * terminate their programs. For that reason, the time in which a pool's directory is full does not count. */
static enum refusal refusal_for(const struct agent *a, enum obstacle obstacle)
{
	if (a->obstacles.is_pool_gone) /* a holder that waited for a further lock would block the next pool for ever */
		return REFUSE_ALL;
	if (obstacle == OBSTACLE_ID_IN_USE)
		return REFUSE_TRY_OR_RETURN;
	if (stalled_ns(a) >= 2 * a->config.host_lease_ns)
		return REFUSE_RETURN;
	if (obstacle == OBSTACLE_PREDECESSOR || obstacle == OBSTACLE_JOURNAL_FULL ||
	    stalled_ns(a) >= a->config.host_lease_ns)
		return REFUSE_TRY_AND_RETURN;
	return REFUSE_NONE;
}

bool obstacle_check(struct agent *a)
{
	enum refusal before = a->obstacles.refusal;
	enum obstacle obstacle;

	if (snapshot_installing(a))
		return false;
	note_progress(a);
	a->obstacles.is_pool_gone &= !leases_valid(a);
	obstacle = find(a);
	if (atom_load_relaxed(&a->names->obstacle) != obstacle)
		atom_store_release(&a->names->obstacle, (uint32_t)obstacle);
	a->obstacles.refusal = refusal_for(a, obstacle);
	return a->obstacles.refusal > before;
}

bool obstacle_refuses(const struct agent *a, uint32_t flags)
{
	enum refusal refusal = MAX(a->obstacles.refusal, a->quorum.none ? REFUSE_RETURN : REFUSE_NONE);

	if (flags & REQUEST_RETURN)
		return refusal >= (flags & REQUEST_TRY ? REFUSE_TRY_AND_RETURN : REFUSE_RETURN);
	return refusal >= (flags & REQUEST_TRY ? REFUSE_TRY_OR_RETURN : REFUSE_ALL);
}

uint64_t obstacle_wake_at(const struct agent *a)
{
	uint64_t leases = stalled_ns(a) / a->config.host_lease_ns + 1;

	return stalled_ns(a) && leases <= 2 ? a->obstacles.served_ns + leases * a->config.host_lease_ns : NEVER;
}
