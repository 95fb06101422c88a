/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era_view: shows programs the current era and when it began, the state of the era file, and how long the next era has
 * to wait. The agent's decisions do not depend on any of this.
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

static bool has_vote(const struct agent *a)
{
	return a->paxos.config.votes;
}

static int record_now(const struct agent *a)
{
	uint32_t era = has_vote(a) ? era_of(a->state.paxos->promised) : a->eras.next;

	if (!a->config.record.kept)
		return 0;
	/* a host without a vote may be recording the era of the leader that it follows */
	era = MAX(era, a->eras.wanted);
	return a->state.header->era_recorded <= era ? -EAGAIN : a->config.record.is_in_memory ? 2 : 1;
}

/* Returns when the old leases end and the next era may begin. Returns 0 if no era is pending, or if the leases have
 * ended and the era waits only for voters. */
static uint64_t opens_ns(const struct agent *a)
{
	uint64_t at_ns = era_leases_end(a);

	return !has_vote(a) && a->eras.next && a->now_ns < at_ns ? agent_monotonic_ns(a, at_ns) : 0;
}

void era_view_recorded(struct agent *a, int error)
{
	atom_store_relaxed(&a->names->era.record, error ? error : record_now(a));
}

void era_view_tick(struct agent *a)
{
	struct era_view *view = &a->names->era;
	uint32_t era = a->tables->agreed.era;

	if (view->era != era || !view->since_ns) {
		atom_store_relaxed(&view->since_ns, agent_monotonic_ns(a, a->now_ns));
		atom_store_release(&view->era, era);
	}
	/* A write error stays visible until the next write has finished. */
	if (view->record >= 0 || view->record == -EAGAIN)
		atom_store_relaxed(&view->record, record_now(a));
	atom_store_relaxed(&view->opens_ns, opens_ns(a));
}
