/* SPDX-License-Identifier: Apache-2.0 */
/*
 * step: the one way to step Paxos. It calls consensus.c, and passes the outcome on to commands and snapshots.
 *
 * A step may choose slots of the log. The caller applies them (apply_chosen()) before it steps Paxos again.
 */
#include "tools/paxshmd/agent/internal.h"
#include "tools/paxshmd/probe.h"

static void follow_leader(struct agent *a, struct consensus_outcome outcome)
{
	feed_lead(a, outcome.leads);
	if (!outcome.leads)
		commands_stop_leading(a);
	if (outcome.leader_changed)
		commands_forget_sent(a);
}

void step_paxos(struct agent *a, const struct paxos_event *event)
{
	struct consensus_outcome outcome = consensus_step(a, event);

	follow_leader(a, outcome);
	if (outcome.snapshot_to && relays_pass_snapshot(a, outcome.snapshot_to))
		snapshot_send_unwanted(a, outcome.snapshot_to);
	else if (outcome.snapshot_to)
		snapshot_send_wanted(a, outcome.snapshot_to);
}

void step_installed(struct agent *a)
{
	follow_leader(a, consensus_installed(a));
}

void step_propose(struct agent *a)
{
	unsigned char *value = a->actions.body; /* no frame is being filled now, and Paxos copies it */
	uint32_t len = proposals_take(a, value);
	struct paxos_event e = { .kind = PAXOS_EVENT_PROPOSE, .now_ns = a->now_ns, .bytes = value, .len = len };

	PROBE1(proposed, len);
	stamps_sent(a);
	step_paxos(a, &e);
}

bool step_tick(struct agent *a)
{
	struct paxos_event e = { .kind = PAXOS_EVENT_TIME, .now_ns = a->now_ns };
	bool due = a->now_ns >= a->consensus.update.wake_at_ns;

	if (due)
		step_paxos(a, &e);
	return due;
}
