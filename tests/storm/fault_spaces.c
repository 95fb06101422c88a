/* SPDX-License-Identifier: Apache-2.0 */
/* Faults for a site with spaces. They hit the site's own agents, the keepers of the checked programs' space, and the
 * hostile user's space (hostile.h). The faults of the other files hit the agents of the checked programs' space. */
#include <signal.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"
#include "tests/storm/hostile.h"

#define KEEPER_KILLS 4 /* the most kills of a space's keeper on one host: each doubles its restart delay */
#define KILL_EVERY_NS (FAULT_KILLS_MS / FAULT_KILLS * NS_PER_MS)

static struct process site_agent(unsigned n)
{
	return rig_child(rig->host[n].keeper, RIG_AGENT);
}

static struct process hostile_keeper(unsigned n)
{
	return rig_child(rig->host[n].keeper, hostile_space());
}

static void expect_probes(const char *although)
{
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_probes_did(2), "every host is served, although %s",
		 although);
}

/* Restarts the host's workers, which must then get new sessions through the site's agent. */
static void expect_new_sessions(unsigned host, const char *although)
{
	for (unsigned w = 0; w < workload_size(); w++)
		if (workload_host(w) == host && workload_job(w) != WORKLOAD_PROBE) {
			workload_kill(w);
			workload_start(w);
		}
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_each_did(2), "host %u opens sessions, although %s",
		 host, although);
}

/* ---- agents that the checked programs do not depend on ---- */

static bool kill_bystander(struct storm *s, struct injection *inj, unsigned n, struct process agent)
{
	if (rig->host[n].stopped || fault_now_ns() < s->bystander_killed_ns[n] + KILL_EVERY_NS)
		return false;
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	if (!process_signal(&agent, SIGKILL))
		return false;
	s->bystander_killed_ns[n] = fault_now_ns();
	rig->host[n].deaths++;
	inj->victim = n;
	fault_to_stop(inj, agent);
	return true;
}

/* Waits until the keeper has logged its agent's death, before another fault can kill it. The test counts those
 * lines. */
void fault_death_is_logged(struct storm *s, struct injection *inj)
{
	(void)s;
	RIG_WAIT(rig_log_count(inj->victim, "event=agent.died") >= rig->host[inj->victim].deaths);
}

bool fault_kill_site_agent(struct storm *s, struct injection *inj)
{
	unsigned n = fault_some_host(s);

	return kill_bystander(s, inj, n, site_agent(n));
}

bool fault_kill_hostile_agent(struct storm *s, struct injection *inj)
{
	unsigned n = fault_one_of(s, hostile_hosts());

	return kill_bystander(s, inj, n, rig_child(hostile_keeper(n), RIG_AGENT));
}

/* Stops the site's agents on all hosts. In a long storm the stop sometimes outlasts the site's leases. */
bool fault_stop_site_agents(struct storm *s, struct injection *inj)
{
	for (unsigned n = 1; n <= rig->n; n++)
		fault_to_stop(inj, site_agent(n));
	if (!s->leader || !fault_all_live(inj))
		return false;
	inj->is_alone = true; /* allow no second fault: a killed program or agent could not reconnect */
	fault_stop_now(s, inj);
	return true;
}

void fault_site_agents_go_on(struct storm *s, struct injection *inj)
{
	expect_probes("the site's agents are stopped");
	fault_all_go_on(s, inj);
}

/* Stops the hostile user's space on one host. That user's new connections then reach only the site's agent. */
bool fault_stop_hostile_space(struct storm *s, struct injection *inj)
{
	inj->host = fault_one_of(s, hostile_hosts());
	fault_to_stop(inj, hostile_keeper(inj->host));
	fault_to_stop(inj, rig_child(inj->stopped[0], RIG_AGENT));
	if (!s->leader || !fault_all_live(inj))
		return false;
	inj->is_alone = true;
	hostile_only_flood(true);
	fault_stop_now(s, inj);
	return true;
}

void fault_hostile_space_goes_on(struct storm *s, struct injection *inj)
{
	expect_new_sessions(inj->host, "another space hangs");
	hostile_only_flood(false);
	fault_all_go_on(s, inj);
}

/* ---- the space of the checked programs ---- */

/* Kills the space's keeper on one host. The space loses its state there, and the site does not. */
bool fault_kill_space_keeper(struct storm *s, struct injection *inj)
{
	unsigned n = fault_some_host(s);

	if (!s->leader || fault_members(s->voting) < rig->plan.voters || s->space_keepers_killed[n] == KEEPER_KILLS)
		return false;
	s->space_keepers_killed[n]++;
	fault_set_victim(s, inj, n);
	fault_to_stop(inj, rig_child(rig->host[n].keeper, rig->space));
	fault_to_stop(inj, rig_agent(n));
	inj->is_alone = true;
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	rig_unwatch(n);
	workload_host_will_end(n);
	cr_assert(process_signal(&inj->stopped[0], SIGKILL));
	RIG_WAIT(fault_gone(inj), "the agent of the space ends with its keeper");
	workload_host_has_ended(n);
	fault_forget_kills(s, n);
	return true;
}

void fault_space_is_back(struct storm *s, struct injection *inj)
{
	(void)s;
	rig_settle(inj->victim);
	RIG_WAIT(inj->victim > rig->plan.voters || rig_status(inj->victim).role == 1, "host %u votes", inj->victim);
}

/* Makes the hostile user flood a host with connections. fault_come_through_flood() then kills that host's agent, whose
 * successor must reconnect despite the flood. */
bool fault_flood(struct storm *s, struct injection *inj)
{
	if (!s->leader)
		return false;
	fault_set_victim(s, inj, fault_one_of(s, hostile_hosts()));
	inj->floods = hostile_count(HOSTILE_PORT_FLOODS);
	inj->is_alone = true;
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	hostile_only_flood(true);
	return true;
}

bool fault_is_flooded(struct injection *inj)
{
	return hostile_count(HOSTILE_PORT_FLOODS) > inj->floods;
}

void fault_come_through_flood(struct storm *s, struct injection *inj)
{
	if (fault_may_kill_agent(s, inj->victim)) {
		rig_kill_agent(inj->victim);
		rig_back(inj->victim);
	}
	expect_new_sessions(inj->victim, "its socket and port are flooded");
	hostile_only_flood(false);
}
