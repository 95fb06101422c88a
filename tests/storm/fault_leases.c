/* SPDX-License-Identifier: Apache-2.0 */
#include <signal.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"

#define CATCH_MS 300

bool fault_keep_locks(struct injection *inj, unsigned host)
{
	uint64_t until = fault_now_ns() + CATCH_MS * NS_PER_MS;

	workload_keep_locks(host, true);
	while (!workload_holders(host) && fault_now_ns() < until)
		rig_nap();
	if (!workload_holders(host)) {
		workload_keep_locks(host, false);
		return false;
	}
	inj->keeping_locks |= 1u << host;
	inj->suspensions[host] = workload_suspensions(host);
	return true;
}

/* Makes the fault last for a host lease, plus up to the time of an election. */
static void past_lease(struct storm *s, struct injection *inj)
{
	inj->lasts_ms = s->host_lease_ms + (unsigned)fault_up_to(s, FAULT_ELECTION_MS);
}

/* Expects the holders that are still alive to see that their lease has expired. They must learn that from their own
 * clock, because no agent may be able to tell them. */
static void expect_suspended(const struct injection *inj)
{
	for (unsigned n = 1; n <= rig->n; n++) {
		if (!(inj->keeping_locks >> n & 1))
			continue;
		RIG_WAIT(workload_violation() || rig_status(n).lease_until_ns <= fault_now_ns(),
			 "inconclusive: the lease of host %u never ended", n);
		RIG_WAIT(workload_violation() || workload_suspensions(n) > inj->suspensions[n] || !workload_holders(n),
			 "the owners on host %u are told that its lease has ended", n);
	}
}

void fault_release_locks(struct injection *inj)
{
	for (unsigned n = 1; n <= rig->n; n++)
		if (inj->keeping_locks >> n & 1)
			workload_keep_locks(n, false);
	inj->keeping_locks = 0;
}

/* Returns false also if the victim has no lease. Its holders are then still suspended, and would not say so again. */
static bool keep_locks_under_lease(struct injection *inj)
{
	if (fault_keep_locks(inj, inj->victim) && rig_status(inj->victim).lease_until_ns > fault_now_ns())
		return true;
	fault_release_locks(inj);
	return false;
}

bool fault_isolate_past_lease(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	if (!keep_locks_under_lease(inj))
		return false;
	cut_between(&inj->cut, inj->affected);
	fault_cut_now(s, inj, inj->affected, inj->affected);
	past_lease(s, inj);
	return true;
}

/* Heals the partition, but only after other hosts have got the locks that the isolated host's workers held. */
void fault_heal_past_lease(struct storm *s, struct injection *inj)
{
	expect_suspended(inj);
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_others_did(inj->victim, 2),
		 "the locks of a host that is cut off come free");
	fault_links_heal(s, inj);
	fault_release_locks(inj);
}

bool fault_stop_agent_past_lease(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	if (!keep_locks_under_lease(inj))
		return false;
	fault_to_stop(inj, rig_agent(inj->victim));
	fault_stop_now(s, inj);
	past_lease(s, inj);
	return true;
}

void fault_agent_goes_on_past_lease(struct storm *s, struct injection *inj)
{
	expect_suspended(inj);
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_others_did(inj->victim, 2),
		 "the locks of a host whose agent stands still come free");
	fault_all_go_on(s, inj);
	fault_release_locks(inj);
}

/* Stops all agents, so that no host can be declared down. All locks are suspended, and must be resumed afterwards. */
bool fault_stop_all_agents(struct storm *s, struct injection *inj)
{
	/* Skip this fault if a host has no lease: it may have been declared down without knowing it. */
	for (unsigned n = 1; n <= rig->n; n++)
		if (rig_status(n).lease_until_ns <= fault_now_ns())
			return false;
	for (unsigned n = 1; n <= rig->n; n++)
		fault_keep_locks(inj, n);
	if (!inj->keeping_locks)
		return false;
	inj->affected = fault_all();
	inj->spares_all = true;
	for (unsigned n = 1; n <= rig->n; n++)
		fault_to_stop(inj, rig_agent(n));
	fault_stop_now(s, inj);
	for (unsigned n = 1; n <= rig->n; n++) {
		struct paxshm_status st = rig_status(n);

		/* Note the incarnation only if the lease still runs: TCP may stall for 1 s after a partition. */
		inj->incarnation[n] = st.lease_until_ns > fault_now_ns() ? st.incarnation : 0;
		rig->host[n].stopped = true;
	}
	past_lease(s, inj);
	return true;
}

void fault_all_agents_go_on(struct storm *s, struct injection *inj)
{
	uint64_t resumed = workload_resumptions();
	unsigned owners = 0;

	expect_suspended(inj);
	for (unsigned n = 1; n <= rig->n; n++)
		owners += workload_holders(n);
	fault_all_go_on(s, inj);
	for (unsigned n = 1; n <= rig->n; n++)
		rig->host[n].stopped = false;
	rig_settle(0);
	for (unsigned n = 1; n <= rig->n; n++)
		RIG_WAIT(rig_status(n).lease_until_ns > fault_now_ns(), "host %u has a lease again", n);
	for (unsigned n = 1; n <= rig->n; n++)
		cr_assert(!inj->incarnation[n] || rig_status(n).incarnation == inj->incarnation[n],
			  "host %u was declared down while all agents were stopped", n);
	RIG_WAIT(workload_violation() || workload_resumptions() > resumed || !owners,
		 "owners are told that they go on");
	fault_release_locks(inj);
}
