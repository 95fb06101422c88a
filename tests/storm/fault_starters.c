/* SPDX-License-Identifier: Apache-2.0 */
/* Faults that kill starters, guards and programs of `paxctl ensure --restart`, or stop a name at an awkward moment. */
#include <signal.h>

#include "tests/storm/fault_internal.h"
#include "tests/storm/permanent.h"

#define STOP_MS 500     /* the timeout for stopping a name, which may find no quorum */
#define REVIVAL_MS 400u /* how long to watch a stopped name for a wrong restart */

static unsigned some_name(struct storm *s)
{
	return NAMED_PERMANENT + (unsigned)fault_up_to(s, NAMES - NAMED_PERMANENT - 1);
}

static bool is_served(unsigned n)
{
	return rig_runs(n) && !rig->host[n].stopped && rig->host[n].watch &&
	       rig_status(n).lease_until_ns > fault_now_ns();
}

/* ---- kills ---- */

static bool killed_now(struct storm *s, struct injection *inj, struct process victim)
{
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	fault_to_stop(inj, victim);
	return true;
}

bool fault_kill_starter(struct storm *s, struct injection *inj)
{
	unsigned host = fault_one_of(s, fault_all());
	struct process starter = permanent_starter(host);

	permanent_note_fault(1u << host); /* the starter's standbys end with it */
	return process_signal(&starter, SIGKILL) && killed_now(s, inj, starter);
}

bool fault_kill_guard(struct storm *s, struct injection *inj)
{
	unsigned name = some_name(s), host = permanent_host(name);
	struct process guard;

	if (!host || !is_served(host))
		return false;
	if (fault_up_to(s, 1))
		host = fault_one_of(s, permanent_stand_bys(name, host) | 1u << host);
	return is_served(host) && permanent_kill_guard(name, host, &guard) && killed_now(s, inj, guard);
}

bool fault_kill_permanent(struct storm *s, struct injection *inj)
{
	struct process program;

	return permanent_kill_program(some_name(s), &program) && killed_now(s, inj, program);
}

/* ---- hosts that vanish ---- */

static void stop_agents(struct storm *s, struct injection *inj, unsigned hosts)
{
	inj->affected = hosts;
	inj->victim = fault_one_of(s, hosts);
	inj->leader = hosts >> s->leader & 1;
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1)
			fault_to_stop(inj, rig_agent(n));
	fault_stop_now(s, inj);
	for (unsigned n = 1; n <= rig->n; n++)
		rig->host[n].stopped |= hosts >> n & 1;
	inj->lasts_ms = 0; /* no fixed duration: the fault's end() waits for the effect */
}

static void continue_agents(struct storm *s, struct injection *inj)
{
	fault_all_go_on(s, inj);
	for (unsigned n = 1; n <= rig->n; n++)
		rig->host[n].stopped = false;
}

/* Kills all programs on the host that runs a name, and half of the time on a standby's host too. Their agents are
 * stopped first, so that the other hosts learn of the loss only from the leases. */
bool fault_lose_named_hosts(struct storm *s, struct injection *inj)
{
	inj->name = some_name(s);
	unsigned host = permanent_host(inj->name), hosts = 1u << host;

	if (!s->leader || !host)
		return false;
	unsigned second = permanent_stand_bys(inj->name, host);

	if (fault_members(s->voting & ~hosts) <= rig->plan.voters / 2 + 1)
		second &= ~s->voting;
	if (second && fault_up_to(s, 1))
		hosts |= 1u << fault_one_of(s, second);
	stop_agents(s, inj, hosts);
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1)
			permanent_lose(n);
	inj->is_alone = true; /* allow no second fault, which could legitimately end the name */
	return true;
}

void fault_name_has_moved(struct storm *s, struct injection *inj)
{
	permanent_expect_move(inj->name, inj->affected, inj->begin_ns);
	continue_agents(s, inj);
}

/* ---- stops ---- */

bool fault_stop_name(struct storm *s, struct injection *inj)
{
	unsigned host = fault_one_of(s, fault_all());

	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	return is_served(host) && permanent_stop(some_name(s), host, STOP_MS);
}

bool fault_was_answered(struct injection *inj)
{
	(void)inj;
	return true;
}

/* Stops starters, so that requests for standbys wait in their mailboxes until the name itself has been stopped. */
bool fault_delay_requests(struct storm *s, struct injection *inj)
{
	unsigned name = some_name(s), host = fault_one_of(s, fault_all());

	if (!s->leader || !permanent_stop(name, host, RIG_TIMEOUT_MS))
		return false;
	for (unsigned n = 1; n <= rig->n; n++)
		fault_to_stop(inj, permanent_starter(n));
	fault_stop_now(s, inj);
	RIG_WAIT(fault_all_stopped(inj));
	if (permanent_ask(name, host, 0)) {
		fault_nap_ms(FAULT_SHORT_MS + fault_up_to(s, FAULT_SHORT_MS));
		permanent_stop(name, fault_one_of(s, fault_all()), RIG_TIMEOUT_MS);
	}
	inj->lasts_ms = 0;
	inj->is_alone = true; /* allow no second fault, which could kill a stopped starter */
	return true;
}

void fault_requests_arrive(struct storm *s, struct injection *inj)
{
	fault_all_go_on(s, inj);
	fault_nap_ms(REVIVAL_MS);
}

/* Freezes the agent on the host of a name's program or, every other time, of a standby. That host is declared down, and
 * so does not learn that the name is stopped meanwhile. */
bool fault_miss_stop(struct storm *s, struct injection *inj)
{
	inj->name = some_name(s);
	unsigned host = permanent_host(inj->name), stand_bys = host ? permanent_stand_bys(inj->name, host) : 0;

	if (!s->leader || !stand_bys)
		return false;
	if (s->stops_missed++ % 2)
		host = fault_one_of(s, stand_bys);
	inj->guard = permanent_guard(inj->name, host);
	stop_agents(s, inj, 1u << host);
	return true;
}

void fault_return_after_stop(struct storm *s, struct injection *inj)
{
	unsigned asked = fault_one_of(s, fault_all() & ~inj->affected);

	/* Usually wait until the frozen host is declared down before stopping the name. Otherwise that host would later
	 * find the stop in the log. The first such fault always waits, because a brief storm has only one. */
	if (inj->victim != permanent_host(inj->name) || s->stops_missed == 1 || fault_up_to(s, 1))
		fault_nap_ms(s->host_lease_ms + FAULT_ELECTION_MS);
	bool is_stopped = permanent_stop(inj->name, asked, 2 * s->host_lease_ms + FAULT_ELECTION_MS);

	continue_agents(s, inj);
	RIG_WAIT(!is_stopped || named_violation() || !process_alive(&inj->guard), "the guard on host %u ends",
		 inj->victim);
}
