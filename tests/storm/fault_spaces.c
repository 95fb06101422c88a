/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The rig is in the space of the checked programs, so the other kinds of fault strike that space's agents. These strike
 * what is around them: the site's agents, the space's keepers, and the hostile user's space.
 */
#include <signal.h>

#include "lib/base/base.h"
#include "tests/storm/fault_inside.h"
#include "tests/storm/hostile.h"

#define KEEPER_KILLS 4 /* on one host: after each, the next start waits twice as long */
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
	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || crew_probes_did(2), "every host is served, although %s", although);
}

/* The programs need new sessions, which go through the site's agent. */
static void expect_new_sessions(unsigned host, const char *although)
{
	for (unsigned w = 0; w < crew_size(); w++)
		if (crew_host(w) == host && crew_job(w) != CREW_PROBE) {
			crew_kill(w);
			crew_start(w);
		}
	crew_mark();
	RIG_WAIT(crew_broken() || crew_full() || crew_each_did(2), "host %u opens sessions, although %s", host,
		 although);
}

/* ---- agents that the checked programs do not depend on ---- */

static bool kill_bystander(struct storm *s, struct blow *b, unsigned n, struct process agent)
{
	if (rig->host[n].stopped || fault_now_ns() < s->bystander_killed_ns[n] + KILL_EVERY_NS)
		return false;
	fault_now_begins(s, b);
	b->lasts_ms = 0;
	if (!process_signal(&agent, SIGKILL))
		return false;
	s->bystander_killed_ns[n] = fault_now_ns();
	rig->host[n].deaths++;
	b->victim = n;
	fault_to_stop(b, agent);
	return true;
}

/* A keeper that is killed right after its agent would not log that death, which the rig counts. */
void fault_death_is_logged(struct storm *s, struct blow *b)
{
	(void)s;
	RIG_WAIT(rig_log_count(b->victim, "event=agent.died") >= rig->host[b->victim].deaths);
}

bool fault_kill_site_agent(struct storm *s, struct blow *b)
{
	unsigned n = fault_some_host(s);

	return kill_bystander(s, b, n, site_agent(n));
}

bool fault_kill_hostile_agent(struct storm *s, struct blow *b)
{
	unsigned n = fault_one_of(s, hostile_hosts());

	return kill_bystander(s, b, n, rig_child(hostile_keeper(n), RIG_AGENT));
}

/* On all hosts, and in a long storm sometimes past the site's leases. */
bool fault_stop_site_agents(struct storm *s, struct blow *b)
{
	for (unsigned n = 1; n <= rig->n; n++)
		fault_to_stop(b, site_agent(n));
	if (!s->leader || !fault_all_live(b))
		return false;
	b->is_alone = true; /* no program or agent could come back */
	fault_stop_now(s, b);
	return true;
}

void fault_site_agents_go_on(struct storm *s, struct blow *b)
{
	expect_probes("the site's agents are stopped");
	fault_all_go_on(s, b);
}

/* He goes on connecting, and the site's agent cannot pass his connections on. */
bool fault_stop_hostile_space(struct storm *s, struct blow *b)
{
	b->host = fault_one_of(s, hostile_hosts());
	fault_to_stop(b, hostile_keeper(b->host));
	fault_to_stop(b, rig_child(b->stopped[0], RIG_AGENT));
	if (!s->leader || !fault_all_live(b))
		return false;
	b->is_alone = true;
	hostile_only_flood(true);
	fault_stop_now(s, b);
	return true;
}

void fault_hostile_space_goes_on(struct storm *s, struct blow *b)
{
	expect_new_sessions(b->host, "another space hangs");
	hostile_only_flood(false);
	fault_all_go_on(s, b);
}

/* ---- the space of the checked programs ---- */

/* The space alone loses its state on one host. */
bool fault_kill_space_keeper(struct storm *s, struct blow *b)
{
	unsigned n = fault_some_host(s);

	if (!s->leader || fault_members(s->voting) < rig->plan.voters || s->space_keepers_killed[n] == KEEPER_KILLS)
		return false;
	s->space_keepers_killed[n]++;
	fault_strikes(s, b, n);
	fault_to_stop(b, rig_child(rig->host[n].keeper, rig->space));
	fault_to_stop(b, rig_agent(n));
	b->is_alone = true;
	fault_now_begins(s, b);
	b->lasts_ms = 0;
	rig_unwatch(n);
	crew_life_ends(n);
	cr_assert(process_signal(&b->stopped[0], SIGKILL));
	RIG_WAIT(fault_gone(b), "the agent of the space ends with its keeper");
	crew_life_has_ended(n);
	fault_forget_kills(s, n);
	return true;
}

void fault_space_is_back(struct storm *s, struct blow *b)
{
	(void)s;
	rig_settle(b->victim);
	RIG_WAIT(b->victim > rig->plan.voters || rig_status(b->victim).role == 1, "host %u votes", b->victim);
}

/* A new agent needs new links, and they too go through the site's agents. */
bool fault_flood(struct storm *s, struct blow *b)
{
	if (!s->leader)
		return false;
	fault_strikes(s, b, fault_one_of(s, hostile_hosts()));
	b->floods = hostile_count(HOSTILE_PORT_FLOODS);
	b->is_alone = true;
	fault_now_begins(s, b);
	b->lasts_ms = 0;
	hostile_only_flood(true);
	return true;
}

bool fault_is_flooded(struct blow *b)
{
	return hostile_count(HOSTILE_PORT_FLOODS) > b->floods;
}

void fault_come_through_flood(struct storm *s, struct blow *b)
{
	if (fault_may_kill_agent(s, b->victim)) {
		rig_kill_agent(b->victim);
		rig_back(b->victim);
	}
	expect_new_sessions(b->victim, "its socket and port are flooded");
	hostile_only_flood(false);
}
