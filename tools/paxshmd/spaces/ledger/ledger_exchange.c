/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ledger_exchange: a voter writes each new record to disk, and then sends it to all other voters. It sends only what is
 * on its disk, so the frame that spreads a record also acknowledges it.
 *
 * A link loses no frame while it is up, and all records are sent again on each new link.
 */
#include "tools/paxshmd/spaces/ledger/ledger_internal.h"

#define FULL_FRAME_EVERY_NS (10 * NS_PER_MS) /* 3 MB/s: the site's heartbeats use the same link */

static_assert(SPACE_RECORDS_MAX / SPACE_FRAME_RECORDS * SPACE_FRAME_MAX < 2u << 20, "half of LINK_CONGESTED");
static_assert(LEDGER_PEERS <= 16, "ledger_entry.held_by has a bit for each");

/* ---- frames ---- */

void exchange_send(struct space_ledger *s, uint16_t to)
{
	unsigned char frame[SPACE_FRAME_MAX];

	if (s->links[to])
		ledger_act(s, &(struct ledger_action){ .kind = LEDGER_SEND,
						       .host = to,
						       .frame = frame,
						       .len = space_frame_put(frame, &s->out) });
}

static bool has_file(const struct space_ledger *s)
{
	return ledger_is_voter(s, s->config.self);
}

struct space_frame *exchange_begin_records(struct space_ledger *s)
{
	struct space_frame *m = space_frame_begin(&s->out, MSG_SPACE_RECORDS);

	m->status = (struct ledger_status){ .list = s->list,
					    .in_force = ledger_hash_of(&s->site.voters),
					    .ballot = s->site.ballot,
					    .has_ledger = has_file(s),
					    .is_complete = ledger_is_complete(s) };
	return m;
}

/* Whether an earlier has_told_all still applies, because the voter's lists, ballot and completeness are unchanged. */
static bool still_holds(const struct ledger_status *before, const struct ledger_status *now)
{
	return before->has_told_all && before->list == now->list && before->in_force == now->in_force &&
	       before->ballot == now->ballot && before->is_complete == now->is_complete;
}

/* ---- the other voters ---- */

int exchange_slot(const struct space_ledger *s, uint16_t host)
{
	for (int slot = 0; slot < (int)LEDGER_PEERS; slot++)
		if (s->peers[slot].host == host)
			return slot;
	return -1;
}

static void reset_peer(struct space_ledger *s, int slot, uint16_t host)
{
	struct ledger_peer *p = &s->peers[slot];
	uint16_t others = (uint16_t)~(1u << slot);

	*p = (struct ledger_peer){ .host = host, .linked_ns = s->now_ns };
	for (uint32_t i = 0; i < s->table.n; i++) {
		s->table.at[i].held_by &= others;
		s->table.at[i].held_with_era_file &= others;
		if (s->links[host] == LEDGER_PEER_WITH)
			ledger_set_add(&p->untold, i);
	}
}

void exchange_link_changed(struct space_ledger *s, uint16_t host)
{
	int slot = exchange_slot(s, host);

	if (slot >= 0)
		reset_peer(s, slot, host);
}

static void add_peers(struct space_ledger *s, const struct voter_list *voters)
{
	for (uint32_t i = 0; i < voters->n; i++)
		if (voters->voters[i] != s->config.self && exchange_slot(s, voters->voters[i]) < 0)
			reset_peer(s, exchange_slot(s, 0), voters->voters[i]);
}

static uint64_t current_list(const struct space_ledger *s)
{
	return hash_mix(ledger_hash_of(&s->site.voters) ^ s->site.history) | 1;
}

void exchange_set_site(struct space_ledger *s, const struct ledger_site *site)
{
	uint64_t ballot = site->ballot ? site->ballot : s->site.ballot;
	bool takes_part, is_configured = ledger_hash_of(&site->voters) == ledger_hash_of(&s->config.voters);

	s->site = *site;
	s->site.ballot = ballot;
	takes_part = s->config.spaces && ledger_is_voter(s, s->config.self);
	s->list = takes_part && is_configured && site->history ? current_list(s) : 0;
	for (int slot = 0; slot < (int)LEDGER_PEERS; slot++)
		if (s->peers[slot].host && (!takes_part || !ledger_is_voter(s, s->peers[slot].host)))
			reset_peer(s, slot, 0);
	if (takes_part) {
		add_peers(s, &s->site.voters);
		add_peers(s, &s->config.voters);
	}
}

/* ---- spaces on this host ---- */

void exchange_start(const struct space_ledger *s, const struct ledger_entry *e)
{
	if (e->is_open && e->record.locks && !s->config.running(s->config.context, e->record.space).generation)
		ledger_act(s, &(struct ledger_action){ .kind = LEDGER_START, .record = e->record });
}

static void stop_other_generation(const struct space_ledger *s, const struct ledger_entry *e)
{
	struct space_record running = s->config.running(s->config.context, e->record.space);

	if (running.generation && !space_record_same_generation(&running, &e->record))
		ledger_act(s, &(struct ledger_action){ .kind = LEDGER_STOP, .record = running });
}

/* ---- new records ---- */

/* Whether the space has never run: every voter has this record, and none has an era file. That happens if its stored
 * size has never fitted into memory. */
static bool has_never_begun(const struct space_ledger *s, const struct ledger_entry *e)
{
	return e->is_on_disk && !e->has_era_file && !e->held_with_era_file &&
	       (uint32_t)__builtin_popcount(e->held_by) + 1 == s->site.voters.n;
}

/*
 * Decides whether this voter may seed a space, that is, attest that it has not voted in it. A complete voter knows
 * every generation in which it can have voted, even with an earlier disk. So it has not voted in a space that is new to
 * it, nor beyond the record's era in one that was removed. After a resize it may have voted, unless the space has never
 * run. A voter with an era file need not be complete; its seed only replaces the list of voters from before the
 * removal.
 */
enum space_beginning exchange_beginning(struct space_ledger *s, const struct space_record *record, uint64_t list)
{
	const struct ledger_entry *e = ledger_table_find(&s->table, record->space);
	bool is_news = !e || (!e->record.locks && record->generation > e->record.generation) ||
		       (record->generation == e->record.generation + 1 && has_never_begun(s, e));
	bool knows_own_past = ledger_is_complete(s) || (e && e->has_era_file);

	if (!record->locks || !is_news || !knows_own_past || list != s->list)
		return SPACE_AS_IT_IS;
	return record->generation == 1 ? SPACE_BOOTSTRAPPED : SPACE_SEEDED;
}

static struct ledger_entry *entry_for(struct space_ledger *s, uint64_t space)
{
	struct ledger_entry *e = ledger_table_find(&s->table, space);

	return e ? e : ledger_table_add(&s->table, space, s->config.configured_locks(s->config.context, space));
}

struct ledger_entry *exchange_learn(struct space_ledger *s, const struct space_record *record,
				    enum space_beginning beginning)
{
	struct ledger_entry *e = entry_for(s, record->space);
	struct space_record before;

	if (!e)
		return NULL;
	before = e->record;
	if (!ledger_table_merge(&s->table, e, record))
		return e;
	if (!space_record_same_generation(&before, &e->record)) {
		e->beginning = beginning;
		e->is_news_to_observers |= before.generation != 0;
		if (record->locks && !e->is_open)
			ledger_act(s, &(struct ledger_action){ .kind = LEDGER_MISSING, .record = *record });
	}
	ledger_table_set_on_disk(&s->table, e, false);
	ledger_set_add(&s->unwritten, (uint32_t)(e - s->table.at));
	return e;
}

void exchange_receive(struct space_ledger *s, int slot, const struct space_frame *m)
{
	struct ledger_peer *p = &s->peers[slot];
	bool had_told_all = still_holds(&p->heard, &m->status);

	for (uint32_t i = 0; i < m->n; i++) {
		const struct space_record *record = &m->at[i].record;
		struct ledger_entry *e = exchange_learn(s, record, exchange_beginning(s, record, m->status.list));

		if (!e || !space_record_same_generation(record, &e->record) || record->ballot != e->record.ballot)
			continue;
		e->held_by |= (uint16_t)(1u << slot);
		e->held_with_era_file |= (uint16_t)(m->at[i].has_era_file << slot);
	}
	p->has_spoken = true;
	p->heard = m->status;
	p->heard.has_told_all |= had_told_all;
}

/* ---- the disk ---- */

static void tell_observers(struct space_ledger *s, const struct ledger_entry *e)
{
	struct space_frame *m = exchange_begin_records(s);

	m->at[m->n++] = (struct told_record){ .record = e->record };
	for (uint16_t host = 1; host < HOSTS_MAX; host++)
		if (s->links[host] == LEDGER_PEER_WITH && exchange_slot(s, host) < 0)
			exchange_send(s, host);
}

/* Tells the host that asked for the space that it exists now, so that this host need not wait for its next question. */
static void tell_creator(struct space_ledger *s, const struct ledger_entry *e)
{
	space_frame_begin(&s->out, MSG_SPACE_VERDICT)->verdict =
		(struct space_verdict){ .question = { .kind = SPACE_ASK_CREATE, .space = e->record.space },
					.answer = SPACE_EXISTS,
					.record = e->record };
	exchange_send(s, e->creator);
}

static void publish(struct space_ledger *s, struct ledger_entry *e)
{
	ledger_table_set_on_disk(&s->table, e, true);
	for (unsigned slot = 0; slot < LEDGER_PEERS; slot++)
		if (s->links[s->peers[slot].host] == LEDGER_PEER_WITH)
			ledger_set_add(&s->peers[slot].untold, (uint32_t)(e - s->table.at));
	if (e->is_news_to_observers && ledger_is_voter(s, s->config.self))
		tell_observers(s, e);
	if (e->creator && e->record.locks)
		tell_creator(s, e);
	e->is_news_to_observers = false;
	e->creator = 0;
}

void exchange_recorded(struct space_ledger *s, const struct space_batch *batch)
{
	for (uint64_t i = 0; i < batch->n; i++) {
		const struct space_record *written = &batch->at[i].record;
		struct ledger_entry *e = entry_for(s, written->space);

		if (!e)
			continue;
		if (space_record_is_newer(written, &e->record)) { /* an earlier agent had it written */
			e->beginning = SPACE_AS_IT_IS;
			e->is_news_to_observers |= e->record.generation != 0;
		}
		ledger_table_merge(&s->table, e, written);
		e->has_era_file = batch->at[i].has_era_file;
		/* This host is no longer a voter, and its keeper may just have started an outdated generation.
		 * follow_records() will stop that. */
		if (!has_file(s))
			ledger_set_add(&s->unwritten, (uint32_t)(e - s->table.at));
		else if (!space_record_is_newer(&e->record, written) && e->record.era == written->era)
			publish(s, e);
	}
	if (!s->is_loaded)
		s->complete_for = batch->complete_for;
	if (!batch->is_writing)
		s->complete_for_sent = batch->complete_for;
	s->complete_for_on_disk = batch->complete_for;
	s->keeper_is_writing = batch->is_writing;
	s->is_loaded = true;
}

/* Sends the unwritten records to the keeper. A new complete_for goes with the last batch, because it must not reach the
 * disk before the records. */
static void write_records(struct space_ledger *s)
{
	while (s->unwritten.n || s->complete_for_sent != s->complete_for) {
		struct ledger_action write = { .kind = LEDGER_WRITE, .entries = s->batch };

		while (s->unwritten.n && write.n < ARRAY_LEN(s->batch)) {
			struct ledger_entry *e = &s->table.at[ledger_set_take(&s->unwritten)];

			s->batch[write.n++] =
				(struct space_batch_entry){ .record = e->record, .beginning = e->beginning };
			e->beginning = SPACE_AS_IT_IS;
		}
		if (!s->unwritten.n)
			s->complete_for_sent = s->complete_for;
		write.complete_for = s->complete_for_sent;
		s->keeper_is_writing = true;
		ledger_act(s, &write);
	}
}

/* An observer has no ledger on disk, so it stops outdated spaces itself. */
static void follow_records(struct space_ledger *s)
{
	while (s->unwritten.n) {
		struct ledger_entry *e = &s->table.at[ledger_set_take(&s->unwritten)];

		stop_other_generation(s, e);
		e->beginning = SPACE_AS_IT_IS;
		publish(s, e);
	}
}

/* ---- completeness ---- */

/* Whether every other current voter has sent all its records. A majority is not enough, because an earlier disk of this
 * voter may have promised something to a single voter (rejoin.c). */
static bool all_have_told(const struct space_ledger *s)
{
	uint32_t told = 1;

	for (unsigned slot = 0; slot < LEDGER_PEERS; slot++) {
		const struct ledger_status *heard = &s->peers[slot].heard;

		told += heard->has_told_all && heard->list == s->list;
	}
	return told == s->site.voters.n;
}

/* Marks the ledger as complete for the current list of voters once all have sent their records. A change of the list
 * clears the mark for good: if the old list returns, other voters may have created spaces in between. */
static void update_completeness(struct space_ledger *s)
{
	if (s->site.history && s->complete_for != current_list(s))
		s->complete_for = 0;
	if (s->list && all_have_told(s))
		s->complete_for = s->list;
}

/* ---- sending records ---- */

/* Whether all records were sent to this peer and no write is pending. A pending write may be the seed of a space that
 * the peer does not know; under another list of voters, the others could create that space a second time. */
static bool has_told_all(const struct space_ledger *s, const struct ledger_peer *p)
{
	bool is_writing = s->table.n_pending || s->keeper_is_writing ||
			  (has_file(s) && s->complete_for_on_disk != s->complete_for);

	return !p->untold.n && !is_writing;
}

/* Returns the next entry to send to this peer, or NULL at the end. An entry that is not on disk is skipped; publish()
 * queues it again after the write. */
static const struct ledger_entry *next_untold(const struct space_ledger *s, struct ledger_peer *p)
{
	while (p->untold.n) {
		const struct ledger_entry *e = &s->table.at[ledger_set_take(&p->untold)];

		if (e->is_on_disk)
			return e;
	}
	return NULL;
}

static void tell(struct space_ledger *s, struct ledger_peer *p)
{
	struct space_frame *m = exchange_begin_records(s);
	bool had_told_all = still_holds(&p->sent, &m->status);

	for (const struct ledger_entry *e; m->n < SPACE_FRAME_RECORDS && (e = next_untold(s, p));)
		m->at[m->n++] = (struct told_record){ .record = e->record, .has_era_file = e->has_era_file };
	m->status.has_told_all = has_told_all(s, p);
	if (!m->n && (had_told_all || !m->status.has_told_all))
		return;
	p->sent = m->status;
	p->sent.has_told_all |= had_told_all;
	exchange_send(s, p->host);
}

/* Sends a current voter one frame of records, and a future voter all records at once. The site may replace all its
 * voters within milliseconds, and the records must cross the link before the frames that do that. */
static void tell_some(struct space_ledger *s, struct ledger_peer *p)
{
	do
		tell(s, p);
	while (p->untold.n && voter_list_place(&s->site.voters, p->host) < 0);
	if (p->untold.n)
		p->send_ns = s->now_ns + FULL_FRAME_EVERY_NS;
}

uint64_t exchange_flush(struct space_ledger *s)
{
	uint64_t due_ns = NEVER;

	if (!s->is_loaded)
		return NEVER;
	if (has_file(s)) {
		update_completeness(s);
		write_records(s);
	} else {
		follow_records(s);
	}
	for (struct ledger_peer *p = s->peers; p < s->peers + LEDGER_PEERS; p++) {
		if (s->links[p->host] == LEDGER_PEER_WITH && s->now_ns >= p->send_ns)
			tell_some(s, p);
		if (p->untold.n)
			due_ns = MIN(due_ns, p->send_ns);
	}
	return due_ns;
}
