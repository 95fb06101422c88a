/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rejoin: how a voter that lost its state gets its vote back.
 *
 * Such a voter has forgotten what it promised and accepted. If it voted, a second majority could contradict one that
 * relied on its former votes. So it follows like an observer and asks the leader for its vote. It may vote again once
 * its former votes no longer matter, which takes two conditions:
 *
 *   - No former vote is, or will be, counted. Each other voter confirms this (MSG_VOTE_CLEARED) when it counts no votes
 *     itself: it follows this leader, in this ballot, and has promised no higher one. Its link leads to the new state,
 *     so no message of the old one is still under way to it. All voters must confirm: a missing one could be a
 *     candidate that holds an old promise.
 *   - It knows every slot that its former votes may have helped to choose: all that the leader has proposed so far in
 *     this ballot, and the log before.
 *
 * Both conditions stay true, so the vote may be returned late, or twice. The leader must hold its lease; then a
 * majority has kept its state, and every majority that a former vote belonged to includes a voter that remembers.
 *
 * The first condition is missing from the recovery without disks in Liskov and Cowling, "Viewstamped Replication
 * Revisited" (2012), 4.3, as Michael, Ports, Sharma and Szekeres show ("Recovering Shared Objects Without Stable
 * Storage", 2017).
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define ASKS 8u /* how often a voter asks for its vote in one host lease */

/* ---- links ---- */

void rejoin_link(struct agent *a, uint16_t host, const struct wire_hello *hello)
{
	int i = agent_voter(a, host);

	if (i >= 0)
		a->rejoin.learns[i] = hello && !hello->votes ? hello->nonce : 0;
}

/* Returns whether the link leads to the agent state with this nonce, and that state has no vote and is registered in
 * the tables. */
static bool link_leads_to(const struct agent *a, uint16_t host, uint64_t nonce)
{
	int i = agent_voter(a, host);

	return i >= 0 && nonce && a->rejoin.learns[i] == nonce && tables_host(a->tables, host)->nonce == nonce;
}

/* ---- frames ---- */

/* All four frames are about the vote of `host`, whose new state has this nonce. */
struct vote_frame {
	uint16_t host;
	uint64_t nonce, ballot;
	uint64_t value; /* VOTE_CLEARED: 1 if the sender votes; VOTE_GIVEN: the slot to apply first */
};

static void send_frame(struct agent *a, uint16_t to, enum agent_frame_kind kind, struct vote_frame f)
{
	struct writer w = agent_frame_begin(a, kind);

	put_u16(&w, f.host);
	put_u64(&w, f.nonce);
	put_u64(&w, f.ballot);
	put_u64(&w, f.value);
	agent_frame_send(a, to, &w);
}

static bool get_frame(struct reader *r, struct vote_frame *f)
{
	f->host = get_u16(r);
	f->nonce = get_u64(r);
	f->ballot = get_u64(r);
	f->value = get_u64(r);
	return reader_done(r);
}

static void send_vote_wanted(struct agent *a, uint16_t leader)
{
	send_frame(a, leader, MSG_VOTE_WANTED, (struct vote_frame){ a->config.self, a->state.header->nonce, 0, 0 });
}

static void send_vote_clear(struct agent *a, uint16_t to)
{
	send_frame(a, to, MSG_VOTE_CLEAR, (struct vote_frame){ a->rejoin.host, a->rejoin.nonce, a->rejoin.ballot, 0 });
}

static void send_vote_cleared(struct agent *a, uint16_t leader, struct vote_frame question)
{
	question.value = a->paxos.config.votes;
	send_frame(a, leader, MSG_VOTE_CLEARED, question);
}

static void send_vote_given(struct agent *a)
{
	struct vote_frame f = { a->rejoin.host, a->rejoin.nonce, a->rejoin.ballot, a->paxos.next_slot - 1 };

	send_frame(a, f.host, MSG_VOTE_GIVEN, f);
}

/* ---- leader ---- */

static bool all_are_clear(const struct agent *a)
{
	uint32_t all = (1u << a->state.header->voters.n) - 1, votes = 1; /* ours */

	for (uint32_t still = a->rejoin.voting; still; still &= still - 1)
		votes++;
	return a->rejoin.clear == all && 2 * votes > a->state.header->voters.n;
}

static void return_vote(struct agent *a)
{
	if (!all_are_clear(a) || !voters_settled(a) || a->rejoin.ballot != a->paxos.ballot || !a->commands.leading ||
	    !paxos_has_lease(&a->paxos, a->now_ns) || !link_leads_to(a, a->rejoin.host, a->rejoin.nonce))
		return;
	send_vote_given(a);
}

/* The host repeats its request until it has its vote. Each time, the leader asks the voters that have not confirmed
 * yet. */
void receive_vote_wanted(struct agent *a, uint16_t from, struct reader *r)
{
	struct vote_frame f;

	if (!get_frame(r, &f) || f.host != from || !a->commands.leading || !link_leads_to(a, from, f.nonce))
		return;
	if (a->rejoin.host != from || a->rejoin.nonce != f.nonce || a->rejoin.ballot != a->paxos.ballot) {
		a->rejoin.host = from;
		a->rejoin.nonce = f.nonce;
		a->rejoin.ballot = a->paxos.ballot;
		a->rejoin.clear = 1u << agent_voter(a, from) | 1u << agent_voter(a, a->config.self);
		a->rejoin.voting = 0;
	}
	for (uint32_t i = 0; i < a->state.header->voters.n; i++)
		if (!(a->rejoin.clear >> i & 1))
			send_vote_clear(a, a->state.header->voters.voters[i]);
	return_vote(a);
}

void receive_vote_cleared(struct agent *a, uint16_t from, struct reader *r)
{
	int i = agent_voter(a, from);
	struct vote_frame f;

	if (!get_frame(r, &f) || i < 0 || f.host != a->rejoin.host || f.nonce != a->rejoin.nonce ||
	    f.ballot != a->rejoin.ballot)
		return;
	a->rejoin.clear |= 1u << i;
	a->rejoin.voting |= (uint32_t)(f.value == 1) << i;
	return_vote(a);
}

/* ---- the other voters ---- */

static bool follows(const struct paxos *p, uint16_t leader, uint64_t ballot)
{
	return p->role == PAXOS_FOLLOWER && p->leader == leader && p->leader_ballot == ballot &&
	       p->memory->promised == ballot;
}

void receive_vote_clear(struct agent *a, uint16_t from, struct reader *r)
{
	struct vote_frame f;

	if (get_frame(r, &f) && follows(&a->paxos, from, f.ballot) && link_leads_to(a, f.host, f.nonce))
		send_vote_cleared(a, from, f);
}

/* ---- the voter without a vote ---- */

/* Returns whether this host is a voter that wants its vote back. A voter that has a new disk and is configured as an
 * observer does not, because it keeps no era file. */
static bool wants(const struct agent *a)
{
	return !a->paxos.config.votes && agent_voter(a, a->config.self) >= 0 &&
	       (a->config.record.kept || desired_voters_has_self(a));
}

static void ask(struct agent *a)
{
	uint16_t leader = a->paxos.leader;

	a->rejoin.ask_ns = a->now_ns + a->config.host_lease_ns / ASKS;
	if (leader && a->linked[leader] && agent_registered(a))
		send_vote_wanted(a, leader);
}

void receive_vote_given(struct agent *a, struct reader *r)
{
	struct vote_frame f;

	if (get_frame(r, &f) && f.host == a->config.self && f.nonce == a->state.header->nonce && wants(a))
		vote_returned(a, f.ballot, f.value);
}

void rejoin_voters_changed(struct agent *a)
{
	uint64_t learns[PAXOS_VOTERS_MAX] = { 0 };

	for (uint32_t i = 0; i < a->paxos.config.n_voters; i++) {
		int place = agent_voter(a, a->paxos.config.voters[i]);

		if (place >= 0)
			learns[place] = a->rejoin.learns[i];
	}
	memcpy(a->rejoin.learns, learns, sizeof(learns));
	a->rejoin.host = 0; /* a rejoin in progress starts again with the new voters */
}

bool rejoin_tick(struct agent *a)
{
	if (!wants(a))
		return false;
	if (era_of(a->vote.given_ballot) < era_of(a->state.paxos->promised)) /* that vote ended with its era */
		vote_forget_returned(a);
	if (a->vote.given_slot && a->tables->agreed.applied >= a->vote.given_slot &&
	    era_may_vote(a, a->vote.given_ballot)) {
		vote_take(a, a->vote.given_ballot);
		agent_log(a, LOG_NOTICE,
			  "event=voter.votes_again text=\"this voter has caught up after losing its state, and votes "
			  "again\"");
		return true;
	}
	if (a->now_ns >= a->rejoin.ask_ns)
		ask(a);
	return false;
}

uint64_t rejoin_wake_at(const struct agent *a)
{
	return wants(a) ? a->rejoin.ask_ns : NEVER;
}
