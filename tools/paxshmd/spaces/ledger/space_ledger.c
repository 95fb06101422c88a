/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/spaces/ledger/ledger_internal.h"

#define REPORT_EVERY_NS (10 * NS_PER_S)

void space_ledger_init(struct space_ledger *s, const struct ledger_config *config)
{
	s->config = *config;
}

struct space_record space_ledger_record(const struct space_ledger *s, uint64_t space)
{
	uint32_t number = ledger_table_number(&s->table, space);

	return number < s->table.n ? s->table.at[number].record : (struct space_record){ .space = space };
}

/* Whether a voter has sent all its records under the current list of voters. What it sent under an earlier list may
 * lack records that it has confirmed since. A voter without spaces sends nothing, and counts after SILENT_NS. */
static bool is_synced_with_voter(const struct space_ledger *s, uint16_t voter, uint64_t now_ns)
{
	const struct ledger_peer *p = &s->peers[exchange_slot(s, voter)];

	if (s->links[voter] == LEDGER_PEER_WITHOUT)
		return now_ns >= p->linked_ns + SILENT_NS;
	return p->heard.has_told_all && p->heard.in_force == ledger_hash_of(&s->site.voters);
}

bool space_ledger_has_inherited(const struct space_ledger *s, uint64_t now_ns)
{
	const struct voter_list *voters = &s->site.voters;
	uint32_t told = 0;

	if (!s->config.spaces || voter_list_place(voters, s->config.self) < 0)
		return true;
	for (uint32_t i = 0; i < voters->n; i++)
		told += voters->voters[i] == s->config.self || is_synced_with_voter(s, voters->voters[i], now_ns);
	return s->is_loaded && !s->table.n_pending && 2 * told > voters->n;
}

static bool is_voter(const struct space_ledger *s)
{
	return ledger_is_voter(s, s->config.self);
}

static bool starts_space(const struct space_question *q)
{
	return q->kind == SPACE_ASK_CREATE || q->kind == SPACE_ASK_LOOK;
}

/* ---- an observer reports the spaces that it runs, and a voter corrects it ---- */

static void add_record(struct space_ledger *s, uint16_t to, const struct space_record *record)
{
	s->out.at[s->out.n++] = (struct told_record){ .record = *record };
	if (s->out.n < SPACE_FRAME_RECORDS)
		return;
	exchange_send(s, to);
	s->out.n = 0;
}

static void report_all(struct space_ledger *s, uint16_t to)
{
	exchange_begin_records(s);
	for (const struct ledger_entry *e = s->table.at; e < s->table.at + s->table.n; e++)
		if (s->config.running(s->config.context, e->record.space).generation)
			add_record(s, to, &e->record);
	if (s->out.n)
		exchange_send(s, to);
}

/* On an observer, reports the running spaces to the voters, who correct outdated records. This is repeated, because a
 * voter announces a change only for a space that it already knew. Returns when it is due again. */
static uint64_t report_to_voters(struct space_ledger *s)
{
	if (is_voter(s) || !s->table.n)
		return NEVER;
	if (s->now_ns < s->report_ns)
		return s->report_ns;
	for (uint32_t i = 0; i < s->site.voters.n; i++)
		if (s->links[s->site.voters.voters[i]] == LEDGER_PEER_WITH)
			report_all(s, s->site.voters.voters[i]);
	return s->report_ns = s->now_ns + REPORT_EVERY_NS;
}

/* Starts a space that a voter has said exists, and reports it to all voters at once. That voter may have missed a
 * change, which the others announced while the space did not run here. */
static void start_on_observer(struct space_ledger *s, const struct space_record *record)
{
	struct ledger_entry *e = ledger_table_find(&s->table, record->space);

	/* The voter's record replaces this host's record of the same generation, which may have been lost with the only
	 * disk that held it. */
	if (e && e->record.locks && !s->config.running(s->config.context, record->space).generation)
		e->record.ballot = 0;
	e = exchange_learn(s, record, SPACE_AS_IT_IS);
	exchange_flush(s);
	if (!e || !e->record.locks || s->config.running(s->config.context, record->space).generation)
		return;
	exchange_start(s, e);
	s->report_ns = 0;
}

static void correct_observer(struct space_ledger *s, uint16_t to, const struct space_frame *m)
{
	exchange_begin_records(s);
	for (uint32_t i = 0; i < m->n; i++) {
		struct ledger_entry *e = ledger_table_find(&s->table, m->at[i].record.space);

		if (!e || !space_record_is_newer(&e->record, &m->at[i].record))
			continue;
		if (e->is_on_disk)
			add_record(s, to, &e->record);
		else
			e->is_news_to_observers = true;
	}
	if (s->out.n)
		exchange_send(s, to);
}

/* Handles MSG_SPACE_RECORDS. A sender without a ledger counts as an observer, whatever the list of voters says, because
 * its records are on no disk. The records of an unknown sender with a ledger are merged: it may be a voter of a list
 * that this host has not learned yet, and it sends each record only once. */
static void receive_records(struct space_ledger *s, uint16_t from, const struct space_frame *m)
{
	int slot = exchange_slot(s, from);

	if (slot >= 0 && m->status.has_ledger) {
		exchange_receive(s, slot, m);
	} else if (is_voter(s) && !m->status.has_ledger) {
		correct_observer(s, from, m);
	} else {
		for (uint32_t i = 0; i < m->n; i++)
			if (is_voter(s) || ledger_table_find(&s->table, m->at[i].record.space))
				exchange_learn(s, &m->at[i].record, SPACE_AS_IT_IS);
	}
}

/* ---- verdicts ---- */

/* Only an observer takes the record from a verdict. A voter takes records only from MSG_SPACE_RECORDS, which names the
 * sender's list of voters. */
static void receive_verdict(struct space_ledger *s, const struct space_verdict *v)
{
	if (v->answer == SPACE_EXISTS && starts_space(&v->question) && !is_voter(s))
		start_on_observer(s, &v->record);
	ledger_act(s, &(struct ledger_action){ .kind = LEDGER_VERDICT, .verdict = v });
}

static void send_verdict(struct space_ledger *s, uint16_t to, const struct space_verdict *v)
{
	if (to == s->config.self) {
		receive_verdict(s, v);
	} else {
		space_frame_begin(&s->out, MSG_SPACE_VERDICT)->verdict = *v;
		exchange_send(s, to);
	}
}

/* ---- questions ---- */

/* Any voter may answer that a space exists, so that spaces can start while the site has no leader. Only the leader
 * answers other questions. */
static void receive_question(struct space_ledger *s, uint16_t from, const struct space_question *q)
{
	const struct ledger_entry *e = ledger_table_find(&s->table, q->space);
	struct space_verdict v;

	if (!is_voter(s))
		return;
	if (starts_space(q) && e && e->is_open && e->record.locks && e->is_on_disk) {
		if (!s->keeper_is_writing) /* The keeper may be writing a newer record that an earlier agent sent. */
			exchange_start(s, e);
		v = (struct space_verdict){ .question = *q, .answer = SPACE_EXISTS, .record = e->record };
	} else if (s->site.leader == s->config.self) {
		v = leader_decide(s, from, q);
	} else {
		return;
	}
	send_verdict(s, from, &v);
}

static void ask(struct space_ledger *s, const struct space_question *q)
{
	space_frame_begin(&s->out, MSG_SPACE_QUESTION)->verdict.question = *q;
	for (uint32_t i = 0; i < s->site.voters.n; i++)
		exchange_send(s, s->site.voters.voters[i]);
	receive_question(s, s->config.self, q);
}

/* ---- events ---- */

static void set_link(struct space_ledger *s, uint16_t host, enum ledger_link link)
{
	s->links[host] = link;
	exchange_link_changed(s, host);
}

static void link_up(struct space_ledger *s, uint16_t host)
{
	set_link(s, host, LEDGER_LINKED);
	space_frame_begin(&s->out, MSG_SPACES_HELLO);
	if (s->config.spaces)
		exchange_send(s, host);
}

static void receive_hello(struct space_ledger *s, uint16_t from)
{
	if (s->links[from] == LEDGER_PEER_WITH)
		return;
	set_link(s, from, LEDGER_PEER_WITH);
	if (!is_voter(s) && ledger_is_voter(s, from))
		report_all(s, from);
}

static void receive_frame(struct space_ledger *s, uint16_t from, const struct space_frame *m)
{
	switch (m->kind) {
	case MSG_SPACES_HELLO: receive_hello(s, from); break;
	case MSG_SPACE_QUESTION: receive_question(s, from, &m->verdict.question); break;
	case MSG_SPACE_VERDICT: receive_verdict(s, &m->verdict); break;
	case MSG_SPACE_RECORDS: receive_records(s, from, m); break;
	default: break; /* space_frame_get() accepts no other kind */
	}
}

uint64_t space_ledger_step(struct space_ledger *s, const struct ledger_event *event)
{
	uint64_t flush_ns, report_ns;

	s->now_ns = event->now_ns;
	switch (event->kind) {
	case LEDGER_TICK: exchange_set_site(s, event->site); break;
	case LEDGER_RECORDED: exchange_recorded(s, event->batch); break;
	case LEDGER_RUNNING: exchange_learn(s, &event->record, SPACE_AS_IT_IS); break;
	case LEDGER_LINK_UP: link_up(s, event->host); break;
	case LEDGER_LINK_DOWN: set_link(s, event->host, LEDGER_UNLINKED); break;
	case LEDGER_FRAME: receive_frame(s, event->host, event->frame); break;
	case LEDGER_ASK: ask(s, event->question); break;
	}
	flush_ns = exchange_flush(s);
	report_ns = report_to_voters(s);
	return MIN(flush_ns, report_ns);
}
