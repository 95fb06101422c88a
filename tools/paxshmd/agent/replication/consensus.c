/* SPDX-License-Identifier: Apache-2.0 */
/*
 * consensus: steps Paxos and carries out what the step asks for: commits, then sends.
 *
 * A step may choose slots of the log. The caller applies them (apply_chosen()) before it steps Paxos again.
 */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"

#include <syslog.h>

void consensus_begin(struct agent *a)
{
	const struct agent_config *c = &a->config;
	struct paxos_config p = {
		.self = c->self,
		.n_voters = a->state.header->voters.n,
		.votes = a->state.header->votes,
		.log_slots = c->limits.log_slots,
		.window = c->limits.window,
		.value_max = c->limits.value_max,
		.heartbeat_ns = c->heartbeat_ns,
		.leader_lease_ns = c->leader_lease_ns,
		.drift_ppm = MUTANT(IGNORE_CLOCK_SLEW) ? c->drift_ppm : drift_bound(c->drift_ppm),
		.life = a->state.header->nonce,
		.seed = c->seed,
	};

	memcpy(p.voters, a->state.header->voters.voters, sizeof(p.voters));
	paxos_init(&a->paxos, &p, a->state.paxos, a->paxos.found_values, &a->undo, a->state.header->leading, a->now_ns);
	undo_commit(&a->undo);
	a->consensus.update.wake_at_ns = a->now_ns;
}

static void publish_leader(struct agent *a)
{
	if (a->paxos.role != PAXOS_LEADING)
		commands_stop_leading(a);
	if (a->consensus.update.leader_changed) {
		a->consensus.leader_changed = true;
		if (a->paxos.leader)
			agent_log(a, LOG_INFO, "event=leader host=%u ballot=%llu", a->paxos.leader,
				  (unsigned long long)a->paxos.seen_ballot);
		commands_forget_sent(a);
	}
	atom_store_release(&a->tables->leader, a->paxos.leader);
	atom_store_release(&a->tables->ballot, a->paxos.seen_ballot);
}

static void carry_out(struct agent *a)
{
	const struct paxos_update *u = &a->consensus.update;

	if (a->state.header->leading != (a->paxos.role == PAXOS_LEADING))
		CHANGE(a->state.header->leading, a->paxos.role == PAXOS_LEADING);
	undo_commit(&a->undo); /* what is promised and accepted survives before any host hears of it */

	commands_notify_observer(a);
	for (unsigned i = 0; i < u->n_sends; i++) {
		if (u->sends[i].message.kind == PAXOS_FETCH && a->catchup.on)
			continue; /* a snapshot comes, and snapshot_catchup.c fetches the slots behind it */
		agent_send_paxos(a, u->sends[i].to, &u->sends[i].message);
	}
	publish_leader(a);
}

void consensus_step(struct agent *a, const struct paxos_event *event)
{
	ASSERT(snapshot_installing(a) || a->tables->agreed.applied == a->state.paxos->chosen);
	paxos_step(&a->paxos, event, &a->consensus.update);
	carry_out(a);
	stamps_chosen(a, event->kind == PAXOS_EVENT_MESSAGE ? a->now_ns - a->suspended_ns : agent_stamp(a));
	if (a->consensus.update.snapshot_to)
		snapshot_send_wanted(a, a->consensus.update.snapshot_to);
}

void consensus_installed(struct agent *a)
{
	struct paxos_event e = { .kind = PAXOS_EVENT_INSTALLED,
				 .now_ns = a->now_ns,
				 .slot = a->tables->agreed.applied };

	paxos_step(&a->paxos, &e, &a->consensus.update);
	CHANGE(a->state.header->installing, 0);
	carry_out(a);
}

bool consensus_tick(struct agent *a)
{
	struct paxos_event e = { .kind = PAXOS_EVENT_TIME, .now_ns = a->now_ns };
	bool due = a->now_ns >= a->consensus.update.wake_at_ns;

	if (due)
		consensus_step(a, &e);
	return due;
}

/* While a snapshot is being installed nothing is applied, so no slot may be stored that pushes an unapplied one out
 * of the log. Such a message is dropped: it is sent again. */
static bool must_wait(const struct agent *a, const struct paxos_message *m)
{
	uint64_t chosen = a->state.paxos->chosen;

	return snapshot_installing(a) && (m->kind == PAXOS_ACCEPT || m->kind == PAXOS_LEARN) && m->n_entries &&
	       m->entries[0].slot > chosen && m->entries[0].slot - chosen <= a->config.limits.window;
}

void consensus_received(struct agent *a, const struct agent_event *e)
{
	struct paxos_message message;
	struct paxos_entry entries[PAXOS_WINDOW_MAX];
	struct paxos_event step = {
		.kind = PAXOS_EVENT_MESSAGE, .now_ns = a->now_ns, .from = e->from, .message = &message
	};

	if (wire_get_paxos(e->bytes, e->len, &message, entries, a->config.limits.value_max) < 0) {
		agent_bad_peer(a, e->from, "it sent a Paxos message that does not decode");
		return;
	}
	if (!era_allows(a, e->from, &message))
		return;
	catchup_learn(a, &message);
	if (!must_wait(a, &message))
		consensus_step(a, &step);
}

bool consensus_leader_changed(struct agent *a)
{
	bool changed = a->consensus.leader_changed;

	a->consensus.leader_changed = false;
	return changed;
}
