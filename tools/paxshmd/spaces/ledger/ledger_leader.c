/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger_leader: the site's leader makes the records. These are the two phases of Paxos, with the site's ballot:
 *
 *   1. It decides nothing until a majority of complete voters has told it all records in its ballot.
 *   2. It replaces a record, or reports a change as done, only when a majority has that record with its ballot.
 *
 *   none --create--> live --resize--> live --remove--> removed --a majority has it--> final --create--> live
 */
#include "tools/paxshmd/spaces/ledger/ledger_internal.h"

static struct space_verdict verdict(enum space_answer answer, uint16_t host)
{
	return (struct space_verdict){ .answer = answer, .host = host };
}

static bool is_majority(const struct space_ledger *s, uint32_t n)
{
	return 2 * n > s->site.voters.n;
}

/* ---- whether the leader knows all spaces ---- */

static bool is_complete(const struct space_ledger *s, uint16_t voter)
{
	if (voter == s->config.self)
		return ledger_is_complete(s);
	return s->peers[exchange_slot(s, voter)].heard.is_complete;
}

/* Returns SPACE_DONE if the voter has sent all its records in this ballot; otherwise what is in the way. */
static enum space_answer state_of(const struct space_ledger *s, uint16_t voter)
{
	const struct ledger_peer *p;

	if (voter == s->config.self)
		return SPACE_DONE;
	if (!s->links[voter])
		return SPACE_VOTER_AWAY;
	p = &s->peers[exchange_slot(s, voter)];
	if (p->heard.list != s->list && s->now_ns >= p->linked_ns + SILENT_NS)
		return p->has_spoken ? SPACE_VOTERS_DIFFER : SPACE_VOTER_WITHOUT;
	if (p->heard.list != s->list || !p->heard.has_told_all)
		return SPACE_PENDING;
	return p->heard.ballot == s->site.ballot ? SPACE_DONE : SPACE_PENDING;
}

/* Phase 1: returns SPACE_DONE if a majority of the voters is complete and has sent all its records, so that the leader
 * knows every space. Otherwise returns what is in the way. */
static struct space_verdict survey(const struct space_ledger *s)
{
	struct space_verdict obstacle = verdict(SPACE_PENDING, 0);
	uint32_t complete = 0, complete_and_told = 0;

	if (!s->list)
		return verdict(s->site.history ? SPACE_VOTERS_DIFFER : SPACE_PENDING, s->config.self);
	for (uint32_t i = 0; i < s->site.voters.n; i++) {
		uint16_t voter = s->site.voters.voters[i];
		enum space_answer state = state_of(s, voter);

		if (state != SPACE_DONE && state != SPACE_PENDING) {
			obstacle = verdict(state, voter);
			continue;
		}
		complete += is_complete(s, voter);
		complete_and_told += state == SPACE_DONE && is_complete(s, voter);
	}
	if (is_majority(s, complete_and_told))
		return verdict(SPACE_DONE, 0);
	return is_majority(s, complete) ? verdict(SPACE_PENDING, 0) : obstacle;
}

/* ---- whether a majority has a record ---- */

struct holders {
	uint32_t all, with_era_file;
	uint16_t away; /* a voter that is not connected */
};

static struct holders count_holders(const struct space_ledger *s, const struct ledger_entry *e)
{
	struct holders h = { 0 };

	for (uint32_t i = 0; i < s->site.voters.n; i++) {
		uint16_t voter = s->site.voters.voters[i];
		int slot = exchange_slot(s, voter);

		if (voter == s->config.self) {
			h.all += e->is_on_disk;
			h.with_era_file += e->is_on_disk && e->has_era_file;
		} else if (!s->links[voter]) {
			h.away = voter;
		} else if (s->peers[slot].heard.ballot == s->site.ballot && s->peers[slot].heard.list == s->list) {
			h.all += e->held_by >> slot & 1;
			h.with_era_file += e->held_with_era_file >> slot & 1;
		}
	}
	return h;
}

/*
 * Phase 2: returns SPACE_DONE once a majority has the record in this ballot, so that every later leader will know it. A
 * record of an earlier ballot is first written again in this one.
 *
 * A removal records the space's last era, so that a space that is created again repeats no token. A voter without an
 * era file may have lost a disk that knew a later era. So the era is known to be the last only if a majority has read
 * it from era files, or if all voters have the record. Likewise, it takes all voters to show that a space has no era
 * file anywhere.
 */
static struct space_verdict confirm(struct space_ledger *s, struct ledger_entry *e)
{
	struct space_record record = e->record;
	struct holders h = count_holders(s, e);
	bool is_enough = record.locks ? is_majority(s, h.all) && h.with_era_file : is_majority(s, h.with_era_file);

	if (record.ballot == SPACE_BALLOT_FINAL)
		return verdict(SPACE_DONE, 0);
	if (record.ballot < s->site.ballot) {
		record.ballot = s->site.ballot;
		exchange_learn(s, &record, SPACE_AS_IT_IS);
		return verdict(SPACE_PENDING, 0);
	}
	if (!is_enough && h.all < s->site.voters.n)
		return is_majority(s, h.all) && h.away ? verdict(SPACE_VOTER_AWAY, h.away) : verdict(SPACE_PENDING, 0);
	if (!record.locks) {
		e->removed_generation = record.generation;
		record.ballot = SPACE_BALLOT_FINAL;
		exchange_learn(s, &record, SPACE_AS_IT_IS);
	}
	return verdict(SPACE_DONE, 0);
}

/* ---- new records ---- */

/* Returns the record of the generation after `before`, which has generation 0 if the space is new. */
static struct space_record successor(const struct space_ledger *s, const struct space_record *before, uint32_t locks)
{
	return (struct space_record){ .space = before->space,
				      .generation = before->generation + 1,
				      .ballot = s->site.ballot,
				      .locks = locks,
				      .era = before->era };
}

/* Begins to write a new record and returns SPACE_PENDING, unless the space is too large or the ledger is full. */
static struct space_verdict make(struct space_ledger *s, const struct space_record *record,
				 enum space_beginning beginning)
{
	if (record->locks && !s->config.fits(s->config.context, record->space, record->locks))
		return (struct space_verdict){ .answer = SPACE_TOO_LARGE,
					       .host = s->config.self,
					       .record = { .space = record->space, .locks = record->locks } };
	if (!record->generation || !exchange_learn(s, record, beginning))
		return verdict(SPACE_LEDGER_FULL, s->config.self);
	return verdict(SPACE_PENDING, 0);
}

static struct space_verdict found(struct space_ledger *s, uint16_t from, uint64_t space)
{
	struct ledger_entry *e = ledger_table_find(&s->table, space);
	struct space_record record = { .space = space };
	struct space_verdict v;

	if (s->table.n_live >= s->config.spaces)
		return verdict(SPACE_FULL, s->config.self);
	if (e && (v = confirm(s, e)).answer != SPACE_DONE)
		return v;
	record = successor(s, e ? &e->record : &record, s->config.configured_locks(s->config.context, space));
	v = make(s, &record, exchange_beginning(s, &record, s->list));
	if (v.answer == SPACE_PENDING)
		ledger_table_find(&s->table, space)->creator = from;
	return v;
}

static struct space_verdict change(struct space_ledger *s, struct ledger_entry *e, const struct space_question *q)
{
	struct space_record record;
	struct space_verdict v;

	if (e->record.generation == q->generation + 1 && e->record.locks == q->locks)
		return confirm(s, e);
	/* A program may have created the space again since the last question. */
	if (!q->locks && e->removed_generation && e->removed_generation == q->generation + 1)
		return verdict(SPACE_DONE, 0);
	if (e->record.generation != q->generation)
		return verdict(SPACE_OUTDATED, 0);
	if (!e->record.locks)
		return verdict(SPACE_NONE, 0);
	if (q->locks && !e->is_open)
		return verdict(SPACE_UNDECLARED, s->config.self);
	if ((v = confirm(s, e)).answer != SPACE_DONE)
		return v;
	/* A resized space without any era file has never run, so it is seeded. The other voters reach the same
	 * conclusion in exchange_beginning(). */
	record = successor(s, &e->record, q->locks);
	return make(s, &record, q->locks && !count_holders(s, e).with_era_file ? SPACE_SEEDED : SPACE_AS_IT_IS);
}

static struct space_verdict decide(struct space_ledger *s, uint16_t from, const struct space_question *q)
{
	struct ledger_entry *e = ledger_table_find(&s->table, q->space);
	bool is_live = e && e->record.locks, starts = q->kind == SPACE_ASK_CREATE || q->kind == SPACE_ASK_LOOK;
	struct space_verdict v;

	if (!s->config.spaces)
		return verdict(SPACE_VOTER_WITHOUT, s->config.self);
	if (starts && !s->config.configured_locks(s->config.context, q->space))
		return verdict(SPACE_UNDECLARED, s->config.self);
	if (starts && is_live) /* The record is not on disk yet, or receive_question() would have answered. */
		return verdict(SPACE_PENDING, 0);
	v = survey(s);
	if (v.answer != SPACE_DONE)
		return v;
	if (q->kind == SPACE_ASK_CREATE)
		return found(s, from, q->space);
	if (q->kind == SPACE_ASK_CHANGE && e)
		return change(s, e, q);
	if (q->kind == SPACE_ASK_LOOK && s->table.n_live >= s->config.spaces)
		return verdict(SPACE_FULL, s->config.self);
	return verdict(is_live ? SPACE_EXISTS : SPACE_NONE, 0);
}

struct space_verdict leader_decide(struct space_ledger *s, uint16_t from, const struct space_question *question)
{
	struct space_verdict v = decide(s, from, question);
	const struct ledger_entry *e = ledger_table_find(&s->table, question->space);

	v.question = *question;
	if (e && v.answer != SPACE_TOO_LARGE)
		v.record = e->record;
	if ((v.answer == SPACE_FULL && question->kind != SPACE_ASK_LOOK) || v.answer == SPACE_LEDGER_FULL)
		ledger_act(s, &(struct ledger_action){ .kind = LEDGER_NO_ROOM, .verdict = &v });
	return v;
}
