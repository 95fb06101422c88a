/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"

/* The acceptor answers PREVOTE, PREPARE, ACCEPT and BEAT. A host that does not vote follows the leader by BEAT. */

/*
 * Returns true if this host began an election just before it was removed from the voters. It follows no leader of a
 * lower ballot, and perhaps no voter knows its ballot, so it must send REFUSED although it does not vote.
 */
static bool is_former_candidate(const struct paxos *p)
{
	return paxos_voter(p, p->config.self) < 0 && paxos_ballot_host(p->memory->promised) == p->config.self;
}

static void refuse(struct paxos_stepping *s, uint16_t from, uint64_t ballot)
{
	struct paxos_message *answer;

	if (!s->p->config.votes && !is_former_candidate(s->p))
		return;
	answer = paxos_queue_message(s, from, PAXOS_REFUSED);
	answer->ballot = ballot;
	answer->promised = s->p->memory->promised;
	s->p->refused++;
}

bool paxos_lease_forbids(const struct paxos_stepping *s, uint64_t nonce)
{
	const struct paxos_memory *memory = s->p->memory;

	return s->now_ns < memory->lease_until_ns && nonce != memory->lease_nonce;
}

/* Tells a candidate whether this voter would promise its ballot. The answer binds nobody and changes no state. */
void paxos_on_prevote(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	const struct paxos_memory *memory = s->p->memory;
	struct paxos_message *answer;

	if (!s->p->config.votes) {
		paxos_catch_up(s, from, m->chosen);
		return;
	}
	answer = paxos_queue_message(s, from, PAXOS_PREVOTED);
	answer->ballot = m->ballot;
	answer->promised = memory->promised;
	answer->would_promise =
		m->ballot > memory->promised && m->chosen >= memory->chosen && !paxos_lease_forbids(s, m->nonce);
}

/*
 * Returns true if the sender was named as successor by the leader of a ballot not below our promise. Our lease promise
 * may then be ignored: that leader has ended its lease, and all older leases had ended when it won its ballot (see
 * leader_transfer.c).
 */
static bool is_successor(const struct paxos *p, const struct paxos_message *m)
{
	return m->after_hand_over && m->promised >= p->memory->promised;
}

/*
 * Phase 1b: "if n is greater than that of any prepare request to which it has already responded, it responds with a
 * promise not to accept any more proposals numbered less than n and with the highest-numbered proposal that it has
 * accepted". The answer covers each slot that the candidate does not know as chosen. A candidate that knows fewer
 * chosen slots than we do is refused, so the answer never exceeds one window.
 */
void paxos_on_prepare(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	struct paxos_message *answer;

	if (!p->config.votes)
		return;
	if (m->ballot <= p->memory->promised || m->chosen < p->memory->chosen ||
	    (paxos_lease_forbids(s, m->nonce) && !is_successor(p, m))) {
		p->seen_ballot = MAX(p->seen_ballot, m->ballot);
		refuse(s, from, m->ballot);
		return;
	}
	paxos_step_down(s); /* The new promise ends any lower ballot that we followed or led. */
	p->seen_ballot = MAX(p->seen_ballot, m->ballot);
	paxos_log_promise(p, m->ballot);
	answer = paxos_queue_message(s, from, PAXOS_PROMISE);
	answer->ballot = m->ballot;
	for (uint64_t i = 1; i <= p->config.window; i++) {
		uint64_t slot = p->memory->chosen + i;

		if (slot > m->chosen && paxos_log_find(p, slot))
			paxos_attach(s, answer, slot);
	}
}

/*
 * Returns true if a slot that we know as chosen may be acknowledged as accepted in `ballot`. Our entry's ballot is not
 * below the one in which the value was chosen, so every ballot from there on proposes the same value. In a lower
 * ballot, or if the entry has left the log, the proposer may hold another value and must not count our vote.
 */
static bool chosen_means_accepted(const struct paxos *p, uint64_t slot, uint64_t ballot)
{
	const struct paxos_slot *known = paxos_log_find(p, slot);

	return known && known->ballot <= ballot;
}

/*
 * Returns true if accepting this value proves that it is chosen: among three voters, the leader's acceptance and ours
 * are a majority. The slot must directly follow `known`, the last slot applied before this step, because a slot in
 * between could change the list of voters.
 */
static bool learns_early(const struct paxos *p, const struct paxos_message *m, uint64_t known)
{
	return p->config.n_voters == 3 && p->config.votes && m->leader_accepted && m->entries[0].slot == known + 1;
}

static void accept(struct paxos *p, const struct paxos_message *m, uint64_t known)
{
	struct paxos_entry entry = m->entries[0];

	entry.ballot = m->ballot;
	paxos_log_store(p, &entry);
	if (learns_early(p, m, known))
		paxos_log_choose(p, entry.slot);
}

/* Phase 2b: "it accepts the proposal unless it has already responded to a prepare request having a
 * number greater than n". */
void paxos_on_accept(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	uint64_t slot = m->entries[0].slot, known = p->memory->chosen;
	struct paxos_message *answer;

	if (!p->config.votes)
		return;
	if (m->ballot < p->memory->promised) {
		refuse(s, from, m->ballot);
		return;
	}
	paxos_follow_leader(s, from, m->ballot);
	paxos_learn_up_to(p, m->ballot, m->chosen);
	if (paxos_log_has_place(p, slot)) {
		accept(p, m, known);
	} else if (slot > p->memory->chosen) { /* The slot lies beyond our window. */
		paxos_catch_up(s, from, m->chosen);
		return;
	} else if (!chosen_means_accepted(p, slot, m->ballot)) {
		refuse(s, from, m->ballot);
		return;
	}
	answer = paxos_queue_message(s, from, PAXOS_ACCEPTED);
	answer->ballot = m->ballot;
	answer->slot = slot;
	paxos_catch_up(s, from, m->chosen);
}

/*
 * Renews the lease promise, counted from now, and acknowledges the heartbeat. This may replace an unexpired promise to
 * an earlier leader. That is safe: the sender won its ballot from a majority whose promises had expired, and any two
 * majorities overlap, so the earlier leader's lease has ended.
 */
static void promise_lease(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	struct paxos_message *answer = paxos_queue_message(s, from, PAXOS_BEAT_ACK);

	paxos_log_lease(p, s->now_ns + p->config.leader_lease_ns, m->nonce);
	answer->ballot = m->ballot;
	answer->stamp = m->stamp;
}

void paxos_on_beat(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;

	if (m->ballot < p->memory->promised) {
		refuse(s, from, m->ballot);
		return;
	}
	paxos_follow_leader(s, from, m->ballot);
	paxos_learn_up_to(p, m->ballot, m->chosen);
	/*
	 * Only a real heartbeat restarts the election timer. A leader that receives nothing stops its heartbeats, but
	 * may still send other messages.
	 */
	if (!m->commit_only)
		paxos_wait_for_leader(p, s->now_ns);
	if (p->config.votes && !m->commit_only)
		promise_lease(s, from, m);
	paxos_catch_up(s, from, m->chosen);
}
