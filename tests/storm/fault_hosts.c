/* SPDX-License-Identifier: Apache-2.0 */
#include <signal.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"
#include "tests/storm/permanent.h"

#define START_MS 200 /* the time that a host normally needs to start */

/* Returns a host that may lose its state, or 0: an observer, or a voter if the other voters can tolerate one more
 * loss. */
static unsigned some_expendable_host(struct storm *s)
{
	/* Update the set of voters that can vote: those that lost their state earlier may have recovered. */
	for (unsigned n = 1; n <= rig->plan.voters; n++)
		if (!(s->voting >> n & 1) && rig_runs(n) && rig_status(n).role == 1)
			s->voting |= 1u << n;
	unsigned expendable = fault_all() & ~s->voting;

	if (fault_members(s->voting) > rig->plan.voters / 2 + 2)
		expendable |= s->voting;
	return expendable ? fault_one_of(s, expendable) : 0;
}

static void kill_daemons(struct storm *s, struct injection *inj)
{
	fault_to_stop(inj, rig->host[inj->victim].keeper);
	fault_to_stop(inj, rig_agent(inj->victim));
	workload_host_will_end(inj->victim);
	rig_kill_host(inj->victim);
	workload_host_has_ended(inj->victim);
	s->voting &= ~(1u << inj->victim);
}

void fault_forget_kills(struct storm *s, unsigned host)
{
	for (unsigned i = 0; i < FAULT_KILLS; i++)
		s->kills_ns[host][i] = 0;
}

/* Restarts the host with --bootstrap, as an administrator might. Its state directory prevents a second bootstrap. */
void fault_reboot_host(struct storm *s, struct injection *inj)
{
	rig_start_host(inj->victim, true);
	fault_forget_kills(s, inj->victim);
	fault_start_workers(inj);
	rig_settle(inj->victim);
}

static void kill_workers_of(struct injection *inj, unsigned host)
{
	permanent_lose(host);
	inj->n_workers = 0;
	for (unsigned w = 0; w < workload_size(); w++)
		if (workload_host(w) == host && workload_process(w).pid) {
			workload_kill(w);
			inj->workers[inj->n_workers++] = w;
		}
}

/* Simulates a power failure of one host: its keeper, agent and programs are all killed. */
bool fault_kill_host(struct storm *s, struct injection *inj)
{
	unsigned n = some_expendable_host(s);
	bool programs_first = fault_up_to(s, 1);

	if (!n)
		return false;
	fault_set_victim(s, inj, n);
	fault_catch_owner(s, inj, n);
	fault_now_begins(s, inj);
	if (programs_first)
		kill_workers_of(inj, n);
	kill_daemons(s, inj);
	if (!programs_first)
		kill_workers_of(inj, n);
	return true;
}

/* Kills a host's keeper and agent while its workers are stopped. No other program may get those workers' locks before
 * the host's lease has expired or, in a storm without leases, before the workers have ended. */
bool fault_leave_programs_alone(struct storm *s, struct injection *inj)
{
	unsigned n = some_expendable_host(s);

	if (!n)
		return false;
	fault_set_victim(s, inj, n);
	fault_catch_owner(s, inj, n);
	fault_now_begins(s, inj);
	inj->lasts_ms = s->leases ? s->host_lease_ms + FAULT_SHORT_MS : inj->lasts_ms / 2;
	fault_pause_workers_of(inj, n);
	kill_daemons(s, inj);
	return true;
}

bool fault_left_alone(struct injection *inj)
{
	if (!fault_gone(inj))
		return false;
	for (unsigned i = 0; i < inj->n_workers; i++) {
		struct process p = workload_process(inj->workers[i]);

		if (process_state(&p) != 'T')
			return false;
	}
	return true;
}

/* Restarts the host, and resumes its workers before or after that. With leases, other hosts must get locks first. */
void fault_restart_and_resume(struct storm *s, struct injection *inj)
{
	bool late = fault_up_to(s, 3) != 0;

	if (s->leases) {
		workload_mark();
		/* Wait for grants on the other hosts only: a restarted worker on the killed host finds no agent. */
		RIG_WAIT(workload_violation() || workload_full() || workload_others_did(inj->victim, 2),
			 "the locks of a host that is gone come free");
	}
	if (late) {
		rig_start_host(inj->victim, true);
		fault_nap_ms(START_MS + fault_up_to(s, FAULT_SHORT_MS));
	}
	for (unsigned i = 0; i < inj->n_workers; i++)
		workload_resume(inj->workers[i]);
	if (!late)
		rig_start_host(inj->victim, true);
	fault_forget_kills(s, inj->victim);
	rig_settle(inj->victim);
}

/* Kills a host's keeper and agent while its workers run. They notice it as holders, or in their next acquire. */
bool fault_kill_daemons(struct storm *s, struct injection *inj)
{
	unsigned n = some_expendable_host(s);

	if (!n || !fault_keep_locks(inj, n))
		return false;
	fault_set_victim(s, inj, n);
	fault_now_begins(s, inj);
	inj->lasts_ms = 0; /* no fixed duration: the fault's end() waits for the effect */
	kill_daemons(s, inj);
	return true;
}

void fault_restart_daemons(struct storm *s, struct injection *inj)
{
	workload_mark();
	RIG_WAIT(workload_violation() || workload_full() || workload_others_did(inj->victim, 2),
		 "the locks of a host that is gone come free");
	if (fault_up_to(s, 1))
		fault_release_locks(inj);
	rig_start_host(inj->victim, true);
	fault_forget_kills(s, inj->victim);
	rig_settle(inj->victim);
	fault_release_locks(inj);
}

/* Shuts a host down cleanly. Its workers keep running, and open new sessions after the restart. */
bool fault_stop_host(struct storm *s, struct injection *inj)
{
	unsigned n = some_expendable_host(s);

	if (!n)
		return false;
	fault_set_victim(s, inj, n);
	fault_to_stop(inj, rig->host[n].keeper);
	fault_to_stop(inj, rig_agent(n));
	if (fault_up_to(s, 1))
		fault_catch_owner(s, inj, n);
	fault_now_begins(s, inj);
	workload_host_will_end(n);
	cr_assert_eq(rig_stop_host(n), 0, "host %u does not end as told", n);
	workload_host_has_ended(n);
	s->voting &= ~(1u << n);
	return true;
}

void fault_start_host_again(struct storm *s, struct injection *inj)
{
	for (unsigned i = 0; i < inj->n_workers; i++)
		workload_resume(inj->workers[i]);
	rig_start_host(inj->victim, true);
	fault_forget_kills(s, inj->victim);
	rig_settle(inj->victim);
}
