/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <sched.h>
#include <signal.h>

#include "lib/base/base.h"
#include "tests/storm/fault_internal.h"

#define CATCH_MS 300

void fault_to_stop(struct injection *inj, struct process p)
{
	cr_assert_lt(inj->n_stopped, FAULT_GROUP);
	inj->stopped[inj->n_stopped++] = p;
}

bool fault_all_live(const struct injection *inj)
{
	for (unsigned i = 0; i < inj->n_stopped; i++)
		if (!process_alive(&inj->stopped[i]))
			return false;
	return true;
}

bool fault_all_stopped(struct injection *inj)
{
	for (unsigned i = 0; i < inj->n_stopped; i++)
		if (process_state(&inj->stopped[i]) != 'T')
			return false;
	for (unsigned i = 0; i < inj->n_workers; i++) {
		struct process p = workload_process(inj->workers[i]);

		if (process_state(&p) != 'T')
			return false;
	}
	return inj->n_stopped + inj->n_workers > 0;
}

void fault_stop_now(struct storm *s, struct injection *inj)
{
	fault_now_begins(s, inj);
	for (unsigned i = 0; i < inj->n_stopped; i++)
		cr_assert(process_signal(&inj->stopped[i], SIGSTOP));
	rig->host[inj->victim].stopped = true;
}

void fault_all_go_on(struct storm *s, struct injection *inj)
{
	(void)s;
	for (unsigned i = 0; i < inj->n_stopped; i++)
		cr_assert(process_signal(&inj->stopped[i], SIGCONT), "a stopped process is gone");
	for (unsigned i = 0; i < inj->n_workers; i++)
		workload_resume(inj->workers[i]);
	if (inj->victim)
		rig->host[inj->victim].stopped = false;
}

bool fault_stop_agent(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	fault_to_stop(inj, rig_agent(inj->victim));
	fault_stop_now(s, inj);
	return true;
}

bool fault_stop_agent_and_keeper(struct storm *s, struct injection *inj)
{
	fault_set_victim(s, inj, fault_some_host(s));
	fault_to_stop(inj, rig->host[inj->victim].keeper);
	fault_to_stop(inj, rig_agent(inj->victim));
	if (s->spaces) {
		fault_to_stop(inj, rig_child(rig->host[inj->victim].keeper, rig->space));
		fault_to_stop(inj, rig_child(rig->host[inj->victim].keeper, RIG_AGENT));
	}
	if (!fault_all_live(inj))
		return false;
	fault_stop_now(s, inj);
	return true;
}

void fault_pause_workers_of(struct injection *inj, unsigned host)
{
	for (unsigned w = 0; w < workload_size(); w++)
		if (workload_host(w) == host && workload_pause(w))
			inj->workers[inj->n_workers++] = w;
}

/* Stops all processes of a host, as happens when a virtual machine is paused or a machine swaps. */
bool fault_freeze(struct storm *s, struct injection *inj)
{
	if (!fault_stop_agent_and_keeper(s, inj))
		return false;
	fault_pause_workers_of(inj, inj->victim);
	return true;
}

/* Returns a random worker, but no WORKLOAD_PROBE: those must keep running to measure their hosts' waits. */
unsigned fault_some_program(struct storm *s)
{
	unsigned w;

	do
		w = (unsigned)fault_up_to(s, workload_size() - 1);
	while (workload_job(w) == WORKLOAD_PROBE);
	return w;
}

bool fault_catch_owner(struct storm *s, struct injection *inj, unsigned host)
{
	for (uint64_t until = fault_now_ns() + CATCH_MS * NS_PER_MS; fault_now_ns() < until; sched_yield()) {
		unsigned w = fault_some_program(s);
		struct process p = workload_process(w);

		if ((host && workload_host(w) != host) || !workload_is_holding(w) || !workload_pause(w))
			continue;
		RIG_WAIT(process_state(&p) == 'T');
		if (workload_is_holding(w)) {
			inj->workers[inj->n_workers++] = w;
			return true;
		}
		workload_resume(w);
	}
	return false;
}

bool fault_stop_programs(struct storm *s, struct injection *inj)
{
	fault_now_begins(s, inj);
	if (fault_up_to(s, 1))
		fault_catch_owner(s, inj, 0);
	for (uint64_t n = 1 + fault_up_to(s, 2); n; n--) {
		unsigned w = fault_some_program(s);

		if (workload_pause(w))
			inj->workers[inj->n_workers++] = w;
	}
	return inj->n_workers > 0;
}
