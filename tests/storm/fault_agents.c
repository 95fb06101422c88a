/* SPDX-License-Identifier: Apache-2.0 */
#include <signal.h>
#include <string.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"

bool fault_gone(struct injection *inj)
{
	for (unsigned i = 0; i < inj->n_stopped; i++)
		if (process_alive(&inj->stopped[i]))
			return false;
	return true;
}

bool fault_all_gone(struct injection *inj)
{
	if (!fault_gone(inj))
		return false;
	for (unsigned i = 0; i < inj->n_workers; i++)
		if (workload_process(inj->workers[i]).pid)
			return false;
	return inj->n_stopped + inj->n_workers > 0;
}

void fault_start_workers(struct injection *inj)
{
	for (unsigned i = 0; i < inj->n_workers; i++)
		workload_start(inj->workers[i]);
}

void fault_start_programs_again(struct storm *s, struct injection *inj)
{
	(void)s;
	fault_start_workers(inj);
}

bool fault_kill_programs(struct storm *s, struct injection *inj)
{
	fault_now_begins(s, inj);
	inj->lasts_ms /= 4;
	for (uint64_t n = 1 + fault_up_to(s, 2); n && fault_catch_owner(s, inj, 0); n--)
		workload_kill(inj->workers[inj->n_workers - 1]);
	for (uint64_t n = fault_up_to(s, 3); n; n--) {
		unsigned w = fault_some_program(s);

		if (!workload_process(w).pid)
			continue;
		workload_kill(w);
		inj->workers[inj->n_workers++] = w;
	}
	return inj->n_workers > 0;
}

bool fault_may_kill_agent(struct storm *s, unsigned n)
{
	uint64_t *oldest = &s->kills_ns[n][0], now = fault_now_ns();

	for (unsigned i = 1; i < FAULT_KILLS; i++)
		if (s->kills_ns[n][i] < *oldest)
			oldest = &s->kills_ns[n][i];
	if (*oldest && now - *oldest < FAULT_KILLS_MS * NS_PER_MS)
		return false;
	*oldest = now;
	return true;
}

/* Returns whether host n has an agent that has finished starting and is not stopped. */
static bool agent_serves(unsigned n)
{
	return rig_runs(n) && !rig->host[n].stopped && rig_serves(n);
}

bool fault_kill_agent(struct storm *s, struct injection *inj)
{
	unsigned n = fault_some_host(s);

	if (!agent_serves(n) || !fault_may_kill_agent(s, n))
		n = fault_one_of(s, fault_all());
	if (!agent_serves(n) || !fault_may_kill_agent(s, n))
		return false;
	fault_set_victim(s, inj, n);
	fault_to_stop(inj, rig_agent(n));
	if (fault_up_to(s, 1))
		fault_catch_owner(s, inj, n);
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	rig_kill_agent(n);
	return true;
}

bool fault_agent_gone(struct injection *inj)
{
	return !process_alive(&inj->stopped[0]);
}

/* Waits for the new agent, and resumes the holders that were stopped. It pauses first, so that an agent that wrongly
 * gives their locks away has time to do so. */
void fault_agent_is_back(struct storm *s, struct injection *inj)
{
	rig_back(inj->victim);
	cr_assert_neq(rig_agent(inj->victim).pid, inj->stopped[0].pid);
	if (inj->n_workers)
		fault_nap_ms(fault_up_to(s, FAULT_SHORT_MS));
	for (unsigned i = 0; i < inj->n_workers; i++)
		workload_resume(inj->workers[i]);
}

/* Sends SIGHUP to a keeper, which replaces its agent by one with the current configuration. */
bool fault_reload(struct storm *s, struct injection *inj)
{
	unsigned n = fault_some_host(s);

	if (!agent_serves(n))
		return false;
	fault_set_victim(s, inj, n);
	fault_to_stop(inj, rig_agent(n));
	if (fault_up_to(s, 1))
		fault_catch_owner(s, inj, n);
	fault_now_begins(s, inj);
	inj->lasts_ms = 0;
	cr_assert(process_signal(&rig->host[n].keeper, SIGHUP));
	RIG_WAIT(fault_agent_gone(inj), "SIGHUP replaces the agent");
	return true;
}

/* Moves the leadership to another voter, which should disturb no host. An unhealthy cluster may refuse that. */
bool fault_move_leader(struct storm *s, struct injection *inj)
{
	unsigned others = s->voting & ~(1u << s->leader), asked = fault_one_of(s, fault_all());
	char said[256], name[sizeof(rig->host[0].name)];

	if (!s->leader || !others)
		return false;
	inj->victim = fault_one_of(s, others);
	memcpy(name, rig->host[inj->victim].name, sizeof(name));
	fault_now_begins(s, inj);
	inj->lasts_ms = MIN(inj->lasts_ms, FAULT_SHORT_MS);
	if (rig_paxctl(said, asked, "leader", "move", name) != 0)
		return false;
	return true;
}

bool fault_leader_moved(struct injection *inj)
{
	return rig_status(inj->victim).leader_id == inj->victim;
}

void fault_nothing_to_undo(struct storm *s, struct injection *inj)
{
	(void)s, (void)inj;
}
