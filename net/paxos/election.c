/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"

/* How a ballot is won and lost. */

/*
 * Returns the election timeout, which is random for a voter. An observer is never a candidate and gets only every
 * fifteenth heartbeat. It forgets its leader after missing three of those, plus two leases.
 */
static uint64_t wait_limit(struct paxos *p)
{
	const struct paxos_config *c = &p->config;

	if (!c->votes)
		return 45 * c->heartbeat_ns + 2 * c->leader_lease_ns;
	return c->leader_lease_ns + random_next(&p->random) % (c->leader_lease_ns / 2);
}

void paxos_wait_for_leader(struct paxos *p, uint64_t now_ns)
{
	p->election_at_ns = now_ns + wait_limit(p);
}

void paxos_stand_by(struct paxos *p, uint64_t at_ns)
{
	if (p->role == PAXOS_FOLLOWER && !p->leader)
		p->election_at_ns = MIN(p->election_at_ns, at_ns);
}

void paxos_step_down(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	p->role = PAXOS_FOLLOWER;
	p->ballot = 0;
	p->votes = 0;
	p->leader = 0;
	p->leader_ballot = 0;
	p->call_ballot = 0;
	paxos_wait_for_leader(p, s->now_ns);
}

void paxos_observe_ballot(struct paxos_stepping *s, uint64_t ballot)
{
	struct paxos *p = s->p;

	p->seen_ballot = MAX(p->seen_ballot, ballot);
	if (p->role != PAXOS_FOLLOWER && ballot > p->ballot)
		paxos_step_down(s);
}

/*
 * Follows the sender as leader, and promises its ballot, which a majority has already promised. So this host follows
 * exactly one ballot, and never returns to an older leader.
 */
void paxos_follow_leader(struct paxos_stepping *s, uint16_t leader, uint64_t ballot)
{
	struct paxos *p = s->p;

	ASSERT(ballot >= p->memory->promised);
	if (p->role != PAXOS_FOLLOWER)
		paxos_step_down(s);
	if (ballot != p->leader_ballot) /* A new leader gets a full timeout for its first heartbeat. */
		paxos_wait_for_leader(p, s->now_ns);
	p->seen_ballot = MAX(p->seen_ballot, ballot);
	paxos_log_promise(p, ballot);
	p->leader = leader;
	p->leader_ballot = ballot;
	p->leader_heard_ns = s->now_ns;
	p->call_ballot = 0;
	p->has_caught_up = false;
}

/* Returns a ballot of this host that is above every ballot that it has promised or seen. */
static uint64_t next_ballot(const struct paxos *p)
{
	uint64_t election = (MAX(p->memory->promised, p->seen_ballot) >> 16) + 1;

	return election << 16 | p->config.self;
}

static void say_candidacy(struct paxos_stepping *s, uint16_t to, enum paxos_message_kind kind)
{
	struct paxos_message *m = paxos_queue_message(s, to, kind);

	m->ballot = s->p->ballot;
	m->nonce = s->p->config.nonce;
	if (kind == PAXOS_PREPARE && s->p->call_ballot) {
		m->after_hand_over = true;
		m->promised = s->p->call_ballot;
	}
}

/*
 * Phase 1a: "a proposer selects a proposal number n and sends a prepare request". This host promises the ballot to
 * itself before it sends anything, so it cannot reuse the ballot after a restart.
 */
static void prepare(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	p->role = PAXOS_PREPARING;
	/* This may exceed the ballot of the PREVOTE. A voter that would promise that one also promises a higher one. */
	p->ballot = next_ballot(p);
	ASSERT(p->ballot > p->memory->promised);
	ASSERT(!paxos_lease_forbids(s, p->config.nonce));
	p->seen_ballot = p->ballot;
	p->elections++;
	paxos_log_promise(p, p->ballot);
	for (unsigned i = 0; i < PAXOS_WINDOW_MAX; i++)
		p->found[i].slot = 0;
	p->votes = paxos_own_vote(p);
	paxos_wait_for_leader(p, s->now_ns);
	if (paxos_is_majority(p, p->votes))
		paxos_become_leader(s);
	else
		say_candidacy(s, PAXOS_TO_VOTERS, PAXOS_PREPARE);
}

void paxos_campaign(struct paxos_stepping *s, uint64_t call_ballot)
{
	paxos_step_down(s);
	s->p->call_ballot = call_ballot;
	prepare(s);
}

static void ask(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	paxos_step_down(s);
	/* Our own lease promise to another leader forbids our candidacy, too. */
	if (paxos_lease_forbids(s, p->config.nonce)) {
		p->election_at_ns = p->memory->lease_until_ns;
		return;
	}
	p->role = PAXOS_ASKING;
	p->ballot = next_ballot(p);
	p->votes = paxos_own_vote(p);
	if (paxos_is_majority(p, p->votes))
		prepare(s);
	else
		/*
		 * The PREVOTE goes to all hosts: a new voter that does not know its role yet catches up when it gets
		 * one.
		 */
		say_candidacy(s, PAXOS_TO_ALL, PAXOS_PREVOTE);
}

/* Brings the next election forward to a random time between ns / 2 and ns from now, unless it is due earlier. */
void paxos_ask_again_within(struct paxos_stepping *s, uint64_t ns)
{
	struct paxos *p = s->p;
	uint64_t half = MAX(ns / 2, 1);

	p->election_at_ns = MIN(p->election_at_ns, s->now_ns + half + random_next(&p->random) % half);
}

/*
 * Lets a candidate that has fetched its missing slots repeat its PREVOTE at once. Candidates often lack the last slots
 * of a dead leader, which may have sent them only to a majority. This happens only once, because a candidate that
 * cannot hear a live leader lacks slots at every attempt.
 */
void paxos_election_caught_up(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	if (p->role != PAXOS_ASKING || p->has_caught_up)
		return;
	p->has_caught_up = true;
	p->election_at_ns = s->now_ns;
}

void paxos_on_prevoted(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;

	if (p->role != PAXOS_ASKING || m->ballot != p->ballot)
		return;
	if (!m->would_promise) {
		bool lags = m->chosen > p->memory->chosen, low = m->promised >= p->ballot;

		paxos_catch_up(s, from, m->chosen);
		paxos_observe_ballot(s, m->promised);
		/*
		 * Missing slots or a low ballot are quickly repaired, so we retry soon. Otherwise the voter has a lease
		 * promise to another leader, which takes longer to expire.
		 */
		paxos_ask_again_within(s, lags || low ? p->config.heartbeat_ns : p->config.leader_lease_ns / 4);
		return;
	}
	p->votes |= 1u << paxos_voter(p, from);
	if (paxos_is_majority(p, p->votes))
		prepare(s);
}

/* Checks that the entries of a PROMISE are from ballots below ours, and do not lie beyond our window. */
static bool promise_makes_sense(const struct paxos *p, const struct paxos_message *m)
{
	for (uint32_t i = 0; i < m->n_entries; i++) {
		const struct paxos_entry *e = &m->entries[i];

		if (e->ballot >= p->ballot)
			return false;
		if (e->slot > p->memory->chosen && !paxos_log_has_place(p, e->slot))
			return false;
	}
	return true;
}

/* Phase 2a wants "the value of the highest-numbered proposal among the responses". */
static void keep_highest(struct paxos *p, const struct paxos_entry *e)
{
	unsigned at = e->slot % PAXOS_WINDOW_MAX;
	struct paxos_found *found = &p->found[at];

	if (e->slot <= p->memory->chosen || (found->slot == e->slot && found->ballot >= e->ballot))
		return;
	*found = (struct paxos_found){ .slot = e->slot, .ballot = e->ballot, .len = e->len, .kind = e->kind };
	if (e->len)
		memcpy(p->found_values + (uint64_t)at * p->config.value_max, e->bytes, e->len);
}

/* Counts a promise only if it is for the ballot that we are preparing, and only once for each voter. */
void paxos_on_promise(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	uint32_t vote = 1u << paxos_voter(p, from);

	if (p->role != PAXOS_PREPARING || m->ballot != p->ballot || (p->votes & vote))
		return;
	if (!promise_makes_sense(p, m))
		return;
	for (uint32_t i = 0; i < m->n_entries; i++)
		keep_highest(p, &m->entries[i]);
	p->votes |= vote;
	if (paxos_is_majority(p, p->votes))
		paxos_become_leader(s);
}

/*
 * Schedules the next election after a refusal. A leader that still had its lease retries at once. No other host can
 * have won in that time, so the refusal came from a failed candidate that promised itself a higher ballot. The voters'
 * lease promises still allow us to win a ballot above it, whereas any other host would have to wait for a whole lease.
 */
static void stand_again(struct paxos_stepping *s, bool had_lease, bool lags)
{
	struct paxos *p = s->p;

	if (had_lease)
		p->election_at_ns = s->now_ns;
	else /* We lack slots, or a lease promise or a rival candidate is in the way. */
		paxos_ask_again_within(s, lags ? p->config.heartbeat_ns : p->config.leader_lease_ns / 4);
}

void paxos_on_refused(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	bool ours = p->role != PAXOS_FOLLOWER && m->ballot == p->ballot, had_lease = paxos_has_lease(p, s->now_ns);

	if (ours)
		paxos_catch_up(s, from, m->chosen);
	paxos_observe_ballot(s, m->promised);
	if (ours)
		stand_again(s, had_lease, m->chosen > p->memory->chosen);
}

void paxos_election_tick(struct paxos_stepping *s)
{
	if (s->p->role == PAXOS_LEADING || s->now_ns < s->p->election_at_ns)
		return;
	if (s->p->config.votes)
		ask(s);
	else
		paxos_step_down(s);
}

void paxos_election_peer_up(struct paxos_stepping *s, uint16_t host)
{
	struct paxos *p = s->p;

	if (paxos_voter(p, host) < 0)
		return;
	if (p->role == PAXOS_ASKING)
		say_candidacy(s, host, PAXOS_PREVOTE);
	if (p->role == PAXOS_PREPARING)
		say_candidacy(s, host, PAXOS_PREPARE);
}
