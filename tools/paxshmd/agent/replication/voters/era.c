/* SPDX-License-Identifier: Apache-2.0 */
/*
 * era: how the cluster goes on when a majority of its voters has lost its state.
 *
 * A voter that has forgotten its promises must not vote again among hosts that rely on them. If too few voters are left
 * to elect a leader, the voters begin a new era, with empty tables, and with ballots, slots and tokens above all
 * earlier ones. In the new era every voter has a vote, because nobody has promised anything yet.
 *
 *   FORGOT --> READY    too few can vote, a majority is linked, and the era file is written
 *   READY  --> VOTES    a majority is ready, and all leases are over
 *   READY  --> FORGOT   a leader is heard, or a later era
 *   VOTES  --> FORGOT   too few can vote, or a later era has begun
 *
 * Three rules make this safe, whatever each host believes of the others:
 *
 *   - An agent state votes in an era only after this host's era file records that era, and no later state of the host
 *     votes in a recorded era. So no voter has two votes in an era.
 *   - A voter votes in one era at a time, and never returns to an earlier one. Any two majorities have a voter in
 *     common, so once a majority votes in this era, no earlier era has a leader.
 *   - A voter helps to begin an era only after it has not voted in any earlier era for a leader lease plus a host
 *     lease. By then every lease that a leader of an earlier era can have granted has expired.
 *
 * tests/model/era.pml explores this. What voters tell each other affects only how soon an era begins, not its safety.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define SAY_BEATS 4u         /* heartbeats between two ERA frames while there is no leader … */
#define SAY_RARELY_BEATS 64u /* … and while there is one */
#define RETRY_MAX_NS (60 * NS_PER_S)

/* Returns whether this host takes part in changes of era. A voter that is configured to become an observer may keep no
 * era file. It still takes part, like a voter whose disk cannot be written. */
static bool takes_part(const struct agent *a)
{
	return agent_voter(a, a->config.self) >= 0 && (a->config.record.kept || !desired_voters_has_self(a));
}

static bool has_voted_in(const struct agent *a, uint32_t era)
{
	return era <= a->state.header->era_voted;
}

static bool knows_last_era(const struct agent *a)
{
	return a->state.header->era_voted != NEVER;
}

static uint64_t majority(const struct agent *a)
{
	return a->state.header->voters.n / 2 + 1;
}

/* ---- the era file ---- */

/* Returns whether the era file allows this agent state to vote in `era`, and also covers the era of the token floor. If
 * not, it schedules a write of the file. */
static bool is_recorded(struct agent *a, uint32_t era)
{
	era = MAX(era, token_era(a->tables->agreed.token_floor));
	if (a->state.header->era_recorded > era)
		return true;
	a->eras.wanted = MAX(a->eras.wanted, era);
	a->eras.write |= a->eras.writing <= era;
	return false;
}

bool era_list_is_recorded(struct agent *a, uint32_t era)
{
	bool has_list = a->state.header->voters_recorded == a->state.header->voters.version + 1;

	a->eras.write |= !has_list && !a->eras.writing;
	return is_recorded(a, era) && has_list;
}

static void count_as_voted(struct agent *a, uint32_t era)
{
	if (knows_last_era(a) && !has_voted_in(a, era))
		CHANGE(a->state.header->era_voted, era);
}

bool era_reserve(struct agent *a, uint32_t era)
{
	if (!a->paxos.config.votes || !a->config.record.kept || !knows_last_era(a))
		return false;
	count_as_voted(a, era);
	return is_recorded(a, era);
}

bool era_may_vote(struct agent *a, uint64_t ballot)
{
	/* A host without an era file may vote in the first era unrecorded, because its next state will not rely on a
	 * file either. */
	bool has_none = !knows_last_era(a) && !a->config.record.is_hidden;

	return !takes_part(a) || (!era_of(ballot) && has_none) || is_recorded(a, era_of(ballot));
}

static void write_era_file(struct agent *a)
{
	struct agent_action *action;

	/* a host that is configured as an observer keeps no file, but may still lead */
	a->eras.write &= a->config.record.kept;
	if (!a->eras.write || a->eras.writing || a->now_ns < a->eras.write_ns)
		return;
	action = agent_act(a, ACTION_WRITE_ERA_FILE);
	action->era =
		MAX(a->eras.wanted, (uint32_t)(a->state.header->era_recorded ? a->state.header->era_recorded - 1 : 0));
	action->history = a->state.header->history;
	a->eras.voters_written = a->state.header->voters;
	action->voters = &a->eras.voters_written;
	a->eras.writing = action->era + 1ull;
	a->eras.write = false;
}

void era_recorded(struct agent *a, uint32_t era, uint64_t history, int error)
{
	bool is_ours = a->eras.writing != 0; /* otherwise a previous agent requested this write */

	a->eras.writing = 0;
	if (error) {
		a->eras.pause_ns = MIN(MAX(2 * a->eras.pause_ns, NS_PER_S), RETRY_MAX_NS);
		a->eras.write_ns = a->now_ns + a->eras.pause_ns;
		a->eras.write = true;
		return;
	}
	a->eras.pause_ns = 0;
	CHANGE(a->state.header->era_recorded, MAX(a->state.header->era_recorded, era + 1ull));
	CHANGE(a->state.header->history_recorded, history);
	if (is_ours)
		CHANGE(a->state.header->voters_recorded, a->eras.voters_written.version + 1);
	agent_commit(a);
}

/* Keeps the era file up to date with what a later state of this host must know: the era in which this state votes, the
 * cluster's history, and the current voters. */
static void update_era_file(struct agent *a)
{
	struct agent_state_header *p = a->state.header;

	if (a->tables->agreed.history && a->tables->agreed.history != p->history)
		CHANGE(p->history, a->tables->agreed.history);
	if (a->paxos.config.votes)
		is_recorded(a, present_era(a));
	/* A bootstrapping voter sets era_voted only once the cluster has a history. Until then it may have been started
	 * beside a running cluster, in which an earlier state of this host voted. */
	if (a->paxos.config.votes && !knows_last_era(a) && a->tables->agreed.history)
		CHANGE(p->era_voted, present_era(a));
	if (token_era(a->tables->agreed.token_floor) > a->tables->agreed.era)
		count_as_voted(a, token_era(a->tables->agreed.token_floor));
	if ((p->history != p->history_recorded || p->voters_recorded != p->voters.version + 1) && p->era_recorded &&
	    !a->eras.writing)
		a->eras.write = true;
}

/* ---- what voters tell each other ---- */

static struct era_voter self_now(const struct agent *a)
{
	const struct agent_state_header *p = a->state.header;

	if (a->paxos.config.votes)
		return (struct era_voter){ .state = ERA_VOTES, .era = present_era(a) };
	if (!knows_last_era(a))
		return (struct era_voter){ .state = ERA_BLANK, .era = 0 };
	if (a->eras.next && p->era_recorded > a->eras.next)
		return (struct era_voter){ .state = ERA_READY, .era = a->eras.next };
	return (struct era_voter){ .state = ERA_FORGOT, .era = (uint32_t)p->era_voted };
}

static void send_era(struct agent *a, uint16_t to)
{
	struct era_voter self = self_now(a);
	struct writer w = agent_frame_begin(a, MSG_ERA);

	put_u8(&w, self.state);
	put_u32(&w, self.era);
	put_u64(&w, a->state.header->history);
	agent_frame_send(a, to, &w);
}

void era_voters_changed(struct agent *a)
{
	struct era_voter voters[PAXOS_VOTERS_MAX] = { 0 };

	for (uint32_t i = 0; i < a->paxos.config.n_voters; i++) {
		int place = agent_voter(a, a->paxos.config.voters[i]);

		if (place >= 0)
			voters[place] = a->eras.voters[i];
	}
	memcpy(a->eras.voters, voters, sizeof(voters));
	a->eras.say_ns = 0; /* new voters have heard nothing yet */
}

static void send_era_to_voters(struct agent *a, unsigned beats)
{
	a->eras.say_ns = a->now_ns + beats * a->config.heartbeat_ns;
	for (uint32_t i = 0; i < a->state.header->voters.n; i++)
		if (a->linked[a->state.header->voters.voters[i]])
			send_era(a, a->state.header->voters.voters[i]);
}

bool era_link(struct agent *a, uint16_t host, bool up, bool is_unknown)
{
	int i = agent_voter(a, host);

	if (!takes_part(a))
		return !is_unknown;
	if (i < 0)
		return true;
	a->eras.voters[i] = (struct era_voter){ .is_unknown = is_unknown };
	if (up) {
		a->eras.silent_ns = 0; /* this voter may complete a majority, so the wait for a leader starts again */
		send_era(a, host);
	}
	return true;
}

/* ---- the vote ---- */

static void vote(struct agent *a, uint64_t ballot)
{
	a->eras.next = 0;
	a->eras.silent_ns = 0; /* the time without a leader belonged to the previous era */
	vote_take(a, ballot);
	agent_log(a, LOG_NOTICE, "event=voter.votes era=%u", present_era(a));
	send_era_to_voters(a, SAY_BEATS);
}

/* ---- there is a leader ---- */

/* Runs while there is a leader. A voter without a vote starts voting if it has never voted in the leader's era, because
 * it cannot have forgotten any promise there. Returns true if it did so. */
static bool follow(struct agent *a)
{
	uint32_t era = era_of(a->paxos.leader_ballot);

	if (a->now_ns >= a->eras.say_ns)
		send_era_to_voters(a, SAY_RARELY_BEATS);
	a->eras.silent_ns = 0;
	a->eras.next = 0;
	if (a->paxos.config.votes || !knows_last_era(a) || era != present_era(a) || has_voted_in(a, era) ||
	    !is_recorded(a, era))
		return false;
	vote(a, a->paxos.leader_ballot);
	return true;
}

/* ---- there is no leader ---- */

struct count {
	unsigned here;   /* voters that are linked and know in which eras they have voted */
	unsigned with;   /* voters that vote in the given era, or are ready to */
	unsigned others; /* voters that cannot vote in it */
};

static void count_voter(struct count *c, struct era_voter v, uint32_t era)
{
	bool with = (v.state == ERA_VOTES || v.state == ERA_READY) && v.era == era;
	/* A voter of an earlier era will join when it hears of this one. Its link may have been down for a moment. */
	bool may_come = (v.state == ERA_FORGOT || v.state == ERA_READY) && v.era < era;

	if (v.state == ERA_UNKNOWN)
		return;
	c->here += v.state != ERA_BLANK;
	c->with += with;
	c->others += !with && !may_come;
}

static struct count count_voters(const struct agent *a, uint32_t era)
{
	struct count c = { 0 };

	for (uint32_t i = 0; i < a->state.header->voters.n; i++)
		count_voter(&c, a->state.header->voters.voters[i] == a->config.self ? self_now(a) : a->eras.voters[i],
			    era);
	return c;
}

/* Returns whether no majority can vote in the counted era any more, even if all absent voters return. */
static bool is_over(const struct agent *a, const struct count *c)
{
	return a->state.header->voters.n - c->others < majority(a);
}

/* Returns the era for which this host should get ready: an era that others have begun, if this host may vote in it, or
 * else the first era in which all connected voters may vote. Returns 0 if the present era may still go on. */
static uint32_t next_era(const struct agent *a)
{
	uint32_t least = MAX((uint32_t)a->state.header->era_voted + 1, present_era(a)), new = least, begun = 0,
		 present = 0;

	for (uint32_t i = 0; i < a->state.header->voters.n; i++) {
		const struct era_voter *v = &a->eras.voters[i];

		if (v->state == ERA_FORGOT)
			new = MAX(new, v->era + 1);
		if (v->state == ERA_READY || v->state == ERA_VOTES)
			begun = MAX(begun, v->era);
		if (v->state == ERA_VOTES)
			present = MAX(present, v->era);
	}
	/* Join an era that others have begun, but never go back to an earlier one. Otherwise two hosts that are ready
	 * for different eras would swap them for ever. */
	if (begun >= least)
		return MAX(begun, a->eras.next);
	struct count c = count_voters(a, present);

	return is_over(a, &c) && c.here >= majority(a) && new <= ERA_MAX ? new : 0;
}

uint64_t era_leases_end(const struct agent *a)
{
	return a->state.header->gone_ns + a->config.leader_lease_ns + a->config.host_lease_ns;
}

static bool leases_are_over(const struct agent *a)
{
	return a->now_ns >= era_leases_end(a);
}

static bool begin_era(struct agent *a)
{
	struct count c = count_voters(a, a->eras.next);

	if (c.with < majority(a) || !leases_are_over(a))
		return false;
	if (a->tables->agreed.applied < era_begin(a->eras.next)) {
		snapshot_receive_era(a, a->eras.next);
		return false;
	}
	agent_log(a, LOG_WARNING, "event=era.begins era=%u text=\"%s\"", a->eras.next,
		  a->state.header->history ? "a majority of the voters lost its state: all locks are free, and new "
					     "tokens are higher than all earlier ones"
					   : "the cluster is bootstrapped");
	vote(a, (uint64_t)a->eras.next << ERA_BALLOT_SHIFT | a->config.self);
	return true;
}

/* Returns whether other hosts may refuse this voter's links. It votes in an era whose first command it has not applied,
 * so its hello names no history. Hosts with another list of voters then take it for a voter of a second cluster
 * (net/link/hello_check.h). */
static bool may_be_refused(const struct agent *a)
{
	return a->paxos.config.votes && present_era(a) && !a->tables->agreed.history;
}

/* Returns whether the absent voters may never connect to this host. */
static bool waits_in_vain(const struct agent *a)
{
	return may_be_refused(a) || voters_are_outdated(a);
}

/* Returns whether too few voters could vote for a whole host lease, although a majority was connected or the absent
 * voters will not come. The time starts again if this agent was paused, because it could hear nobody then. */
static bool was_silent(struct agent *a, const struct count *c)
{
	bool stood_still = a->now_ns - a->eras.looked_ns > 2 * SAY_BEATS * a->config.heartbeat_ns;

	if (!a->eras.silent_ns || stood_still || (c->here < majority(a) && !waits_in_vain(a)) || c->with >= majority(a))
		a->eras.silent_ns = a->now_ns;
	a->eras.looked_ns = a->now_ns;
	return a->now_ns - a->eras.silent_ns >= a->config.host_lease_ns;
}

static bool search(struct agent *a)
{
	struct era_voter before = self_now(a), now;
	struct count c = count_voters(a, present_era(a));
	bool silent = was_silent(a, &c);

	if (a->paxos.config.votes) {
		if (silent || (c.here >= majority(a) && is_over(a, &c)))
			vote_renounce(a, "too few voters still have their state: this voter gives up its vote to help "
					 "begin a new era");
		else if (a->now_ns >= a->eras.say_ns)
			voters_fetch_change(a);
	} else if (knows_last_era(a)) {
		uint32_t next = next_era(a);

		if (next || c.here >= majority(a)) /* a voter stays ready while a link is only reconnecting */
			a->eras.next = next;
		if (a->eras.next)
			vote_forget_returned(a);
		if (a->eras.next && is_recorded(a, a->eras.next) && begin_era(a))
			return true;
	} else if (bootstrap_joins(a) && is_recorded(a, 0)) {
		vote(a, 0);
		return true;
	}
	now = self_now(a);
	if (a->now_ns >= a->eras.say_ns || now.state != before.state || now.era != before.era)
		send_era_to_voters(a, SAY_BEATS);
	return false;
}

bool era_tick(struct agent *a)
{
	bool stepped;

	if (!takes_part(a)) {
		write_era_file(a); /* a future voter writes the file before it is in the list */
		return false;
	}
	stepped = a->paxos.leader ? follow(a) : search(a);
	update_era_file(a);
	write_era_file(a);
	return stepped;
}

uint64_t era_wake_at(const struct agent *a)
{
	uint64_t at = NEVER;

	if (takes_part(a) && !a->paxos.leader)
		at = a->eras.say_ns;
	return a->eras.write && !a->eras.writing ? MIN(at, a->eras.write_ns) : at;
}

/* ---- frames ---- */

static uint32_t era_of_message(const struct paxos_message *m)
{
	uint64_t ballot = MAX(m->ballot, m->promised);

	for (uint32_t i = 0; i < m->n_entries; i++)
		ballot = MAX(ballot, m->entries[i].ballot);
	return MAX(era_of(ballot), (uint32_t)(m->chosen / era_begin(1)));
}

/* Notes that a host is in `era`, which ends this host's vote if that is a later era. Returns false if the frame must be
 * ignored. */
static bool heard(struct agent *a, const struct era_voter *v, uint32_t era)
{
	vote_era_has_begun(a, era);
	/* A voter with an unknown agent state is ignored until it has said that its era file lets it vote in this
	 * era. */
	return !v || !v->is_unknown || !a->paxos.config.votes;
}

void receive_era(struct agent *a, uint16_t from, struct reader *r)
{
	int i = agent_voter(a, from);
	uint8_t state = get_u8(r);
	uint32_t era = get_u32(r);
	uint64_t history = get_u64(r);

	if (!reader_done(r) || i < 0 || !takes_part(a) || state > ERA_VOTES || era > ERA_MAX)
		return;
	if (state == ERA_VOTES && era && era == present_era(a))
		a->eras.voters[i].is_unknown = false;
	if (state == ERA_VOTES && !heard(a, &a->eras.voters[i], era))
		return;
	a->eras.voters[i].state = state;
	a->eras.voters[i].era = era;
	if (history && !a->state.header->history)
		CHANGE(a->state.header->history, history);
}

/* After the first era, this ignores PREVOTED and PROMISE from a voter that has sent no ERA frame. Such a voter may keep
 * no era file, and may have voted in the previous era a moment ago, so it must not help to elect a leader. */
bool era_allows(struct agent *a, uint16_t from, const struct paxos_message *m)
{
	int i = agent_voter(a, from);
	struct era_voter *v = i < 0 ? NULL : &a->eras.voters[i];

	if (!takes_part(a))
		return true;
	if (!heard(a, v, era_of_message(m)) || !voters_allow(a, from, m))
		return false;
	return !present_era(a) || !v || v->state != ERA_UNKNOWN ||
	       (m->kind != PAXOS_PREVOTED && m->kind != PAXOS_PROMISE);
}
