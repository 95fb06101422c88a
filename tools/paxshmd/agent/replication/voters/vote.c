/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vote: this host starts or stops voting, and tells Paxos, its programs and the other hosts.
 *
 * era.c, rejoin.c and voters.c decide when it may.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

void vote_returned(struct agent *a, uint64_t ballot, uint64_t slot)
{
	a->vote.given_ballot = ballot;
	a->vote.given_slot = slot;
}

void vote_forget_returned(struct agent *a)
{
	a->vote.given_slot = 0;
}

/* Reconnects all links, because the other hosts learn from the hello whether this host votes. */
void vote_announce(struct agent *a)
{
	bool votes = a->paxos.config.votes;

	a->tables->role = votes ? HOST_VOTER : HOST_OBSERVER;
	/* This host sets its own role. The roles of other hosts come from their hellos. */
	atom_store_release(&tables_host(a->tables, a->config.self)->role, votes ? HOST_VOTER : HOST_VOTELESS);
	agent_act(a, ACTION_HELLO);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (a->linked[host])
			agent_act(a, ACTION_RELINK)->to = host;
}

void vote_take(struct agent *a, uint64_t ballot)
{
	struct paxos_event step = { .kind = PAXOS_EVENT_VOTES, .now_ns = a->now_ns, .ballot = ballot };

	ASSERT(era_of(ballot) >= era_of(a->state.paxos->promised)); /* it must never return to an earlier era */
	CHANGE(a->state.header->votes, 1);
	if (a->state.header->voters_guessed) { /* it bootstraps the cluster with others that have the same list */
		CHANGE(a->state.header->voters_guessed, 0);
		a->voters.changed = true; /* so the list is sent to them */
	}
	if (a->state.header->era_voted == NEVER || a->state.header->era_voted < era_of(ballot))
		CHANGE(a->state.header->era_voted, era_of(ballot));
	step_paxos(a, &step);
	vote_forget_returned(a);
	vote_announce(a);
}

/* This host stops voting for the rest of this era, unless the leader returns its vote (rejoin.c). */
void vote_renounce(struct agent *a, const char *why)
{
	struct paxos_event leaves = { .kind = PAXOS_EVENT_LEAVES, .now_ns = a->now_ns };

	agent_log(a, LOG_WARNING, "event=voter.leaves era=%u text=\"%s\"", present_era(a), why);
	CHANGE(a->state.header->votes, 0);
	CHANGE(a->state.header->gone_ns, a->now_ns);
	step_paxos(a, &leaves);
	vote_announce(a);
}

/* Gives up this host's vote if `era` is a later one. A majority was ready for that era, so the present one is over. */
void vote_era_has_begun(struct agent *a, uint32_t era)
{
	if (a->paxos.config.votes && era > present_era(a))
		vote_renounce(a, "a majority of the voters lost its state and has begun a new era: this host joins it");
}
