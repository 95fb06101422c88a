/* SPDX-License-Identifier: Apache-2.0 */
/* Starters, minders and the programs of permanent names are struck, and names are stopped at bad moments. */
#include <signal.h>

#include "tests/storm/fault_inside.h"
#include "tests/storm/permanent.h"

#define STOP_MS 500     /* for a stop that may have no quorum */
#define REVIVAL_MS 400u /* a name that is wrongly started again gets so long to show */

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

static bool killed_now(struct storm *s, struct blow *b, struct process victim)
{
	fault_now_begins(s, b);
	b->lasts_ms = 0;
	fault_to_stop(b, victim);
	return true;
}

bool fault_kill_starter(struct storm *s, struct blow *b)
{
	unsigned host = fault_one_of(s, fault_all());
	struct process starter = permanent_starter(host);

	permanent_harm(1u << host); /* its stand-bys end with it */
	return process_signal(&starter, SIGKILL) && killed_now(s, b, starter);
}

bool fault_kill_minder(struct storm *s, struct blow *b)
{
	unsigned name = some_name(s), host = permanent_host(name);
	struct process minder;

	if (!host || !is_served(host))
		return false;
	if (fault_up_to(s, 1))
		host = fault_one_of(s, permanent_stand_bys(name, host) | 1u << host);
	return is_served(host) && permanent_kill_minder(name, host, &minder) && killed_now(s, b, minder);
}

bool fault_kill_permanent(struct storm *s, struct blow *b)
{
	struct process program;

	return permanent_kill_program(some_name(s), &program) && killed_now(s, b, program);
}

/* ---- hosts that vanish ---- */

static void stop_agents(struct storm *s, struct blow *b, unsigned hosts)
{
	b->sick = hosts;
	b->victim = fault_one_of(s, hosts);
	b->leader = hosts >> s->leader & 1;
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1)
			fault_to_stop(b, rig_agent(n));
	fault_stop_now(s, b);
	for (unsigned n = 1; n <= rig->n; n++)
		rig->host[n].stopped |= hosts >> n & 1;
	b->lasts_ms = 0; /* the end waits for what is to be seen */
}

static void continue_agents(struct storm *s, struct blow *b)
{
	fault_all_go_on(s, b);
	for (unsigned n = 1; n <= rig->n; n++)
		rig->host[n].stopped = false;
}

/* The host of a program, and every other time a stand-by's host with it. Their agents are stopped first, so that the
 * others learn of the loss from the leases alone. */
bool fault_lose_named_hosts(struct storm *s, struct blow *b)
{
	b->name = some_name(s);
	unsigned host = permanent_host(b->name), hosts = 1u << host;

	if (!s->leader || !host)
		return false;
	unsigned second = permanent_stand_bys(b->name, host);

	if (fault_members(s->voting & ~hosts) <= rig->plan.voters / 2 + 1)
		second &= ~s->voting;
	if (second && fault_up_to(s, 1))
		hosts |= 1u << fault_one_of(s, second);
	stop_agents(s, b, hosts);
	for (unsigned n = 1; n <= rig->n; n++)
		if (hosts >> n & 1)
			permanent_lose(n);
	b->is_alone = true; /* a kill or stop on top would void the promise */
	return true;
}

void fault_name_has_moved(struct storm *s, struct blow *b)
{
	permanent_expect_move(b->name, b->sick, b->begin_ns);
	continue_agents(s, b);
}

/* ---- stops ---- */

bool fault_stop_name(struct storm *s, struct blow *b)
{
	unsigned host = fault_one_of(s, fault_all());

	fault_now_begins(s, b);
	b->lasts_ms = 0;
	return is_served(host) && permanent_stop(some_name(s), host, STOP_MS);
}

bool fault_was_answered(struct blow *b)
{
	(void)b;
	return true;
}

/* The requests for stand-bys lie in the mailboxes of stopped starters until the name has been stopped. */
bool fault_delay_requests(struct storm *s, struct blow *b)
{
	unsigned name = some_name(s), host = fault_one_of(s, fault_all());

	if (!s->leader || !permanent_stop(name, host, RIG_TIMEOUT_MS))
		return false;
	for (unsigned n = 1; n <= rig->n; n++)
		fault_to_stop(b, permanent_starter(n));
	fault_stop_now(s, b);
	RIG_WAIT(fault_all_stopped(b));
	if (permanent_ask(name, host, 0)) {
		fault_nap_ms(FAULT_SHORT_MS + fault_up_to(s, FAULT_SHORT_MS));
		permanent_stop(name, fault_one_of(s, fault_all()), RIG_TIMEOUT_MS);
	}
	b->lasts_ms = 0;
	b->is_alone = true; /* a starter that is killed on top could not continue */
	return true;
}

void fault_requests_arrive(struct storm *s, struct blow *b)
{
	fault_all_go_on(s, b);
	fault_nap_ms(REVIVAL_MS);
}

/* The host of the program, and every other time that of a stand-by, is declared down and so never hears of the stop. */
bool fault_miss_stop(struct storm *s, struct blow *b)
{
	b->name = some_name(s);
	unsigned host = permanent_host(b->name), stand_bys = host ? permanent_stand_bys(b->name, host) : 0;

	if (!s->leader || !stand_bys)
		return false;
	if (s->stops_missed++ % 2)
		host = fault_one_of(s, stand_bys);
	b->minder = permanent_minder(b->name, host);
	stop_agents(s, b, 1u << host);
	return true;
}

void fault_return_after_stop(struct storm *s, struct blow *b)
{
	unsigned asked = fault_one_of(s, fault_all() & ~b->sick);

	/* The stop of a program whose host is silent lasts until that host is down. That host finds such a stop in
	 * the log, so the only such fault of a brief storm waits first. */
	if (b->victim != permanent_host(b->name) || s->stops_missed == 1 || fault_up_to(s, 1))
		fault_nap_ms(s->host_lease_ms + FAULT_ELECTION_MS);
	bool is_stopped = permanent_stop(b->name, asked, 2 * s->host_lease_ms + FAULT_ELECTION_MS);

	continue_agents(s, b);
	RIG_WAIT(!is_stopped || named_broken() || !process_alive(&b->minder), "the minder on host %u ends", b->victim);
}
