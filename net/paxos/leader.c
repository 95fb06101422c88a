/* SPDX-License-Identifier: Apache-2.0 */
#include "net/paxos/roles.h"

/* The leader proposes values, sends heartbeats, keeps its lease, and steps down when the lease ends. */

#define OBSERVER_BEATS 15u /* Observers get one of this many heartbeats. */
#define REST_PART 5u       /* An idle leader still sends this many heartbeats per lease. */

/* Sends a heartbeat, and makes the lease promise of this host's own acceptor, as every voter does. */
static void beat(struct paxos_stepping *s, uint16_t to)
{
	struct paxos *p = s->p;
	struct paxos_message *m = paxos_queue_message(s, to, PAXOS_BEAT);

	m->ballot = p->ballot;
	m->nonce = p->config.nonce;
	m->stamp = s->now_ns;
	paxos_log_lease(p, s->now_ns + p->config.leader_lease_ns, p->config.nonce);
}

/* Sends ACCEPT, and states that we have accepted the value ourselves. The caller commits that before it sends. */
static void say_accept(struct paxos_stepping *s, uint16_t to, uint64_t slot)
{
	const struct paxos_slot *own = paxos_log_find(s->p, slot);
	struct paxos_message *m = paxos_queue_message(s, to, PAXOS_ACCEPT);

	ASSERT(own != NULL);
	ASSERT(own->ballot == s->p->ballot);
	m->ballot = s->p->ballot;
	m->leader_accepted = true;
	paxos_attach(s, m, slot);
}

static void notify_commit(struct paxos_stepping *s, uint16_t to)
{
	struct paxos_message *m = paxos_queue_message(s, to, PAXOS_BEAT);

	m->ballot = s->p->ballot;
	m->nonce = s->p->config.nonce;
	m->commit_only = true;
}

static void tell_choice(struct paxos_stepping *s, uint64_t slot)
{
	paxos_attach(s, paxos_queue_message(s, PAXOS_TO_OBSERVERS, PAXOS_LEARN), slot);
	if (s->p->config.n_voters > 1 && s->p->config.n_voters != 3) /* Only three voters learn by accepting. */
		notify_commit(s, PAXOS_TO_VOTERS);
}

/*
 * Adds `vote` to the acceptances of a slot in our ballot. "A value is chosen when a majority of acceptors have accepted
 * it."
 */
static void count(struct paxos_stepping *s, uint64_t slot, uint32_t vote)
{
	struct paxos *p = s->p;
	struct paxos_flight *flight = &p->flight[slot % PAXOS_WINDOW_MAX];

	if (flight->slot != slot || slot <= p->memory->chosen)
		return;
	flight->accepted |= vote;
	if (!paxos_is_majority(p, flight->accepted) || paxos_log_find(p, slot)->chosen)
		return;
	ASSERT(paxos_log_find(p, slot)->ballot == p->ballot); /* the votes were for this value */
	paxos_log_choose(p, slot);
	tell_choice(s, slot);
}

void paxos_propose(struct paxos_stepping *s, enum paxos_value_kind kind, const void *bytes, uint32_t len)
{
	struct paxos *p = s->p;
	struct paxos_entry entry = {
		.slot = p->next_slot, .ballot = p->ballot, .kind = kind, .len = len, .bytes = bytes
	};

	if (p->memory->promised > p->ballot) { /* Our own acceptor refuses, as any other would. */
		paxos_step_down(s);
		return;
	}
	ASSERT(paxos_log_has_place(p, entry.slot));
	paxos_log_store(p, &entry);
	p->next_slot++;
	p->flight[entry.slot % PAXOS_WINDOW_MAX] = (struct paxos_flight){ .slot = entry.slot, .sent_ns = s->now_ns };
	p->heartbeat_at_ns = MIN(p->heartbeat_at_ns, s->now_ns + p->config.heartbeat_ns);
	if (p->config.n_voters > 1)
		say_accept(s, PAXOS_TO_VOTERS, entry.slot);
	count(s, entry.slot, paxos_own_vote(p));
}

/*
 * Proposes LEADS after all values recovered in phase 1, as soon as the window has room. The value contains our ballot,
 * because a later leader may propose it again in another ballot.
 */
static void propose_leads(struct paxos_stepping *s)
{
	struct paxos *p = s->p;
	unsigned char ballot[PAXOS_LEADS_SIZE];
	struct writer w = writer_on(ballot, sizeof(ballot));

	if (p->role != PAXOS_LEADING || p->leads_slot || !paxos_log_has_place(p, p->next_slot))
		return;
	p->leads_slot = p->next_slot;
	put_u64(&w, p->ballot);
	paxos_propose(s, PAXOS_LEADS, ballot, sizeof(ballot));
}

/*
 * Proposes "the value of the highest-numbered proposal among the responses", including our own acceptor's, or a no-op
 * if there is none.
 */
static void propose_found(struct paxos_stepping *s, uint64_t slot)
{
	struct paxos *p = s->p;
	unsigned at = slot % PAXOS_WINDOW_MAX;
	const struct paxos_found *found = &p->found[at];
	const struct paxos_slot *own = paxos_log_find(p, slot);

	if (found->slot == slot && !(own && (own->chosen || own->ballot >= found->ballot))) {
		paxos_propose(s, found->kind, p->found_values + (uint64_t)at * p->config.value_max, found->len);
	} else if (own) {
		struct paxos_entry entry = paxos_log_entry(p, slot);

		paxos_propose(s, entry.kind, entry.bytes, entry.len);
	} else {
		paxos_propose(s, PAXOS_NOOP, NULL, 0);
	}
}

static uint64_t last_found(const struct paxos *p)
{
	uint64_t slot = p->memory->chosen + p->config.window;

	while (slot > p->memory->chosen && !paxos_log_find(p, slot) && p->found[slot % PAXOS_WINDOW_MAX].slot != slot)
		slot--;
	return slot;
}

void paxos_become_leader(struct paxos_stepping *s)
{
	struct paxos *p = s->p;
	uint64_t last = last_found(p);

	ASSERT(p->role == PAXOS_PREPARING);
	ASSERT(paxos_is_majority(p, p->votes));
	ASSERT(p->memory->promised == p->ballot);
	p->role = PAXOS_LEADING;
	p->leader = p->config.self;
	p->leader_ballot = p->ballot;
	p->leader_heard_ns = p->office_ns = s->now_ns;
	p->lease_until_ns = 0;
	p->next_slot = p->memory->chosen + 1;
	p->leads_slot = 0;
	for (unsigned i = 0; i < PAXOS_VOTERS_MAX; i++)
		p->heard_ns[i] = 0;
	for (unsigned i = 0; i < PAXOS_WINDOW_MAX; i++)
		p->flight[i].slot = 0;
	/* The heartbeat is sent first, so that we have our lease when LEADS is chosen and the hosts ask for theirs. */
	beat(s, PAXOS_TO_ALL);
	for (uint64_t slot = p->next_slot; slot <= last; slot++)
		propose_found(s, slot);
	propose_leads(s);
	p->beats = 1;
	p->last_beat_ns = s->now_ns;
	p->heartbeat_at_ns = s->now_ns + p->config.heartbeat_ns;
}

bool paxos_in_office(const struct paxos *p)
{
	return p->role == PAXOS_LEADING && p->leads_slot && p->memory->chosen >= p->leads_slot;
}

bool paxos_can_propose(const struct paxos *p)
{
	return paxos_in_office(p) && paxos_log_has_place(p, p->next_slot);
}

/*
 * Returns the latest time T such that a majority, including us, has acknowledged a heartbeat sent at or after T.
 * Returns 0 if no majority has answered yet.
 */
static uint64_t majority_heard(const struct paxos *p)
{
	uint64_t latest = 0;

	for (uint32_t i = 0; i < p->config.n_voters; i++) {
		uint32_t since = paxos_own_vote(p);

		for (uint32_t j = 0; j < p->config.n_voters; j++)
			if (p->heard_ns[j] >= p->heard_ns[i])
				since |= 1u << j;
		if (p->config.voters[i] != p->config.self && paxos_is_majority(p, since))
			latest = MAX(latest, p->heard_ns[i]);
	}
	return latest;
}

/* Sets our lease to run from `since_ns`, shortened by the possible drift of the clocks. */
static void take_lease(struct paxos *p, uint64_t since_ns)
{
	p->leader_heard_ns = MAX(p->leader_heard_ns, since_ns);
	p->lease_until_ns = since_ns + paxos_less_drift(p->config.leader_lease_ns, p->config.drift_ppm);
}

/*
 * Counts an acceptance, if it is for our current ballot. Among three voters a follower normally learns the choice by
 * accepting. If it could not, because it lacked the previous slot or had another list of voters, it gets a commit
 * notification, so that it does not lag until the next heartbeat.
 */
void paxos_on_accepted(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;

	if (p->role != PAXOS_LEADING || m->ballot != p->ballot)
		return;
	count(s, m->slot, 1u << paxos_voter(p, from));
	if (p->config.n_voters == 3 && m->chosen < m->slot)
		notify_commit(s, from);
}

void paxos_on_beat_ack(struct paxos_stepping *s, uint16_t from, const struct paxos_message *m)
{
	struct paxos *p = s->p;
	uint64_t *heard_ns = &p->heard_ns[paxos_voter(p, from)], since_ns;

	if (p->role != PAXOS_LEADING || m->ballot != p->ballot || m->stamp > s->now_ns)
		return;
	*heard_ns = MAX(*heard_ns, m->stamp);
	since_ns = majority_heard(p);
	if (since_ns)
		take_lease(p, since_ns);
	paxos_catch_up(s, from, m->chosen);
}

bool paxos_has_lease(const struct paxos *p, uint64_t now_ns)
{
	return p->role == PAXOS_LEADING && now_ns < p->lease_until_ns;
}

/*
 * Steps down because the lease has ended. If our own heartbeat is overdue, this process was paused, and perhaps all
 * hosts were. The voters may then read our last heartbeats only now, and refuse other candidates for a whole lease. So
 * we run for election again within one heartbeat, after reading what has arrived meanwhile.
 */
static void lose_lease(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	paxos_step_down(s);
	if (s->now_ns >= p->heartbeat_at_ns + p->config.heartbeat_ns)
		paxos_ask_again_within(s, p->config.heartbeat_ns);
}

void paxos_leader_expire(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	if (p->role != PAXOS_LEADING)
		return;
	if (p->config.n_voters == 1) /* A sole voter has no rival, so its lease is always renewed. */
		take_lease(p, s->now_ns);
	else if (s->now_ns >= (p->lease_until_ns ? p->lease_until_ns : p->office_ns + p->config.leader_lease_ns))
		lose_lease(s);
}

/* Repeats ACCEPT to each voter that has not accepted, in a single message if no other voter has. */
static void send_again(struct paxos_stepping *s, uint64_t slot, uint32_t accepted)
{
	const struct paxos_config *c = &s->p->config;

	if (accepted == paxos_own_vote(s->p)) {
		say_accept(s, PAXOS_TO_VOTERS, slot);
		return;
	}
	for (uint32_t i = 0; i < c->n_voters; i++)
		if (!(accepted & 1u << i))
			say_accept(s, c->voters[i], slot);
}

static void send_old_flights_again(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	for (uint64_t slot = p->memory->chosen + 1; slot < p->next_slot; slot++) {
		struct paxos_flight *flight = &p->flight[slot % PAXOS_WINDOW_MAX];

		if (paxos_log_find(p, slot)->chosen || s->now_ns - flight->sent_ns < 2 * p->config.heartbeat_ns)
			continue;
		if (paxos_room(s) < PAXOS_VOTERS_MAX) /* The remaining slots are resent at the next heartbeat. */
			return;
		flight->sent_ns = s->now_ns;
		send_again(s, slot, flight->accepted);
	}
}

/*
 * Returns true if no majority has answered our heartbeats for the timeout. The leader then stops sending them: it is
 * about to lose its lease, and each further heartbeat would delay the election of a successor. The time is measured up
 * to the last heartbeat sent, not up to now, so a pause of the leader itself does not count.
 */
static bool unanswered(const struct paxos *p)
{
	uint64_t timeout_ns = MAX(p->config.leader_lease_ns / 4, 2 * p->config.heartbeat_ns);

	return p->config.n_voters > 1 && p->last_beat_ns >= p->leader_heard_ns + timeout_ns;
}

/*
 * Returns the time until the next heartbeat. It is up to twice as long if the last heartbeat was answered and no slot
 * has been open since, because heartbeats are most of the cost of an idle cluster.
 */
static uint64_t pace_ns(const struct paxos *p)
{
	uint64_t usual_ns = p->config.heartbeat_ns;
	bool rests = p->last_beat_slot == p->next_slot && p->next_slot == p->memory->chosen + 1 &&
		     p->leader_heard_ns >= p->last_beat_ns;

	return rests ? MAX(usual_ns, MIN(2 * usual_ns, p->config.leader_lease_ns / REST_PART)) : usual_ns;
}

void paxos_leader_tick(struct paxos_stepping *s)
{
	struct paxos *p = s->p;

	if (p->role != PAXOS_LEADING)
		return;
	propose_leads(s);
	if (s->now_ns < p->heartbeat_at_ns)
		return;
	/*
	 * A sole voter still leads after a long pause. Its observers may have timed out, so this heartbeat goes to them
	 * too.
	 */
	if (s->now_ns >= p->heartbeat_at_ns + p->config.leader_lease_ns)
		p->beats = 0;
	p->heartbeat_at_ns = s->now_ns + pace_ns(p);
	if (unanswered(p))
		return;
	beat(s, p->beats++ % OBSERVER_BEATS ? PAXOS_TO_VOTERS : PAXOS_TO_ALL);
	p->last_beat_ns = s->now_ns;
	p->last_beat_slot = p->next_slot;
	send_old_flights_again(s);
}

/* Converts a bit mask of voters from their positions in the old list to their positions in the current one. */
static uint32_t in_new_places(const struct paxos *p, const struct paxos_config *before, uint32_t votes)
{
	uint32_t ret = 0;

	for (uint32_t i = 0; i < before->n_voters; i++) {
		int place = paxos_voter(p, before->voters[i]);

		if (votes >> i & 1 && place >= 0)
			ret |= 1u << place;
	}
	return ret;
}

void paxos_leader_voters_changed(struct paxos_stepping *s, const struct paxos_config *before)
{
	struct paxos *p = s->p;
	uint64_t heard_ns[PAXOS_VOTERS_MAX] = { 0 };

	for (uint32_t i = 0; i < before->n_voters; i++) {
		int place = paxos_voter(p, before->voters[i]);

		if (place >= 0)
			heard_ns[place] = p->heard_ns[i];
	}
	memcpy(p->heard_ns, heard_ns, sizeof(heard_ns));
	/* A sole voter renews its lease without a lease promise, so the promise is made now. */
	if (before->n_voters == 1)
		paxos_log_lease(p, p->lease_until_ns, p->config.nonce);
	for (unsigned i = 0; i < PAXOS_WINDOW_MAX; i++)
		p->flight[i].accepted = in_new_places(p, before, p->flight[i].accepted);
	for (uint64_t slot = p->memory->chosen + 1; slot < p->next_slot; slot++)
		count(s, slot, 0); /* With fewer voters, the existing votes may be a majority. */
	p->heartbeat_at_ns = s->now_ns;
}

void paxos_leader_peer_up(struct paxos_stepping *s, uint16_t host)
{
	struct paxos *p = s->p;
	int voter = paxos_voter(p, host);

	if (p->role != PAXOS_LEADING)
		return;
	beat(s, host);
	for (uint64_t slot = p->memory->chosen + 1; voter >= 0 && slot < p->next_slot; slot++)
		if (!paxos_log_find(p, slot)->chosen && !(p->flight[slot % PAXOS_WINDOW_MAX].accepted & 1u << voter))
			say_accept(s, host, slot);
}
