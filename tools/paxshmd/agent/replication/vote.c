/* SPDX-License-Identifier: Apache-2.0 */
/*
 * vote: this host starts or stops voting, and tells Paxos, its programs and the other hosts.
 *
 * era.c, rejoin.c and voters.c decide when it may.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

static uint32_t present_era(const struct agent *a)
{
	return era_of(a->state.paxos->promised);
}

void vote_returned(struct agent *a, uint64_t ballot, uint64_t slot)
{
	a->vote.given_ballot = ballot;
	a->vote.given_slot = slot;
}

void vote_forget_returned(struct agent *a)
{
	a->vote.given_slot = 0;
}

/* The other hosts learn it from the next hello. */
void vote_announce(struct agent *a)
{
	bool votes = a->paxos.config.votes;

	a->tables->role = votes ? HOST_VOTER : HOST_OBSERVER;
	/* others' come with hellos */
	atom_store_release(&tables_host(a->tables, a->config.self)->role, votes ? HOST_VOTER : HOST_VOTELESS);
	agent_act(a, ACTION_HELLO);
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (a->linked[host])
			agent_act(a, ACTION_RELINK)->to = host;
}

void vote_take(struct agent *a, uint64_t ballot)
{
	struct paxos_event step = { .kind = PAXOS_EVENT_VOTES, .now_ns = a->now_ns, .ballot = ballot };

	ASSERT(era_of(ballot) >= era_of(a->state.paxos->promised)); /* else it would vote in another era than it may */
	CHANGE(a->state.header->votes, 1);
	if (a->state.header->voters_guessed) { /* it bootstraps the cluster with others that have the same list */
		CHANGE(a->state.header->voters_guessed, 0);
		a->voters.changed = true; /* tells them */
	}
	if (a->state.header->era_voted == NEVER || a->state.header->era_voted < era_of(ballot))
		CHANGE(a->state.header->era_voted, era_of(ballot));
	step_paxos(a, &step);
	vote_forget_returned(a);
	vote_announce(a);
}

/* For good, as long as this era lasts: unless its leader returns it (rejoin.c). */
void vote_renounce(struct agent *a, const char *why)
{
	struct paxos_event leaves = { .kind = PAXOS_EVENT_LEAVES, .now_ns = a->now_ns };

	agent_log(a, LOG_WARNING, "event=voter.leaves era=%u text=\"%s\"", present_era(a), why);
	CHANGE(a->state.header->votes, 0);
	CHANGE(a->state.header->gone_ns, a->now_ns);
	step_paxos(a, &leaves);
	vote_announce(a);
}

/* If it is a later one, a majority was ready for it, and this one is over. */
void vote_era_has_begun(struct agent *a, uint32_t era)
{
	if (a->paxos.config.votes && era > present_era(a))
		vote_renounce(a, "a majority of the voters lost its state and has begun a new era: this host joins it");
}
