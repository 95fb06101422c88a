/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disks: each host's state directory, with the founding mark and the record, as keeper and scribe use it. Writes are
 * slow, fail, or end with the machine. Disks are lost, and old images of them are put back.
 *
 * The faults stay within what docs/design.md promises ("Corner cases"): may_forget_eras() and may_lose() say what that is.
 */
#include "tests/sim/sim.h"

#include <errno.h>

#include "tools/paxshmd/agent/replication/replication.h"

#define SEEDED_HISTORY 0x5eed5eed5eedull

static const struct agent_state_header *state_of(const struct host *h)
{
	const struct agent_state_header *p = h->memory.private;

	return p->segment.magic ? p : NULL;
}

static bool is_desired(const struct host *h)
{
	for (uint32_t i = 0; i < h->config.n_voters; i++)
		if (h->config.voters[i] == h->id)
			return true;
	return false;
}

static struct voter_list latest_list(const struct sim *s)
{
	struct voter_list latest = { 0 };

	for (unsigned id = 1; id <= s->plan.voters; id++)
		voter_list_toggle(&latest, (uint16_t)id);
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct host *h = &s->host[id];
		const struct voter_list *l = state_of(h) ? &state_of(h)->voters : &h->disk.record.voters;

		if (l->version > latest.version)
			latest = *l;
	}
	return latest;
}

static uint32_t latest_era(const struct sim *s)
{
	uint32_t voted = 1;

	for (unsigned id = 1; id <= s->n_hosts; id++)
		voted = MAX(voted, s->host[id].disk.voted);
	return voted - 1;
}

/* ---- reading ---- */

/* As the site's keeper does. A power cut behind the seed leaves a voter that has it and founds nothing. */
static void seed(struct sim *s, struct host *h)
{
	struct agent_era_file *r = &h->disk.record;

	*r = (struct agent_era_file){ .exists = true, .is_current = true, .history = SEEDED_HISTORY };
	for (unsigned id = 1; id <= s->plan.voters; id++)
		voter_list_toggle(&r->voters, (uint16_t)id);
	h->disk.bootstrap = !sim_chance(s, 1, 6);
	if (!h->disk.bootstrap)
		sim_mark(s, MARK_SEED_ONLY);
	h->config.rank = (uint8_t)((h->id + s->options.seed) % s->plan.voters);
}

void disk_init(struct sim *s, struct host *h)
{
	h->disk.bootstrap = h->voter && (!s->plan.one_founds || h->id == s->plan.founder);
	if (s->plan.is_space && h->voter)
		seed(s, h);
}

/* The site lets a voter found a space only under the list with which the others did. */
uint64_t disk_first_start_ns(struct sim *s, const struct host *h)
{
	bool is_late = s->plan.is_space && h->voter && !s->plan.wish_ns && sim_chance(s, 1, 3);

	return sim_pick(s, 0, is_late ? s->plan.duration_ns : 200 * MS);
}

void disk_read(struct sim *s, struct host *h, bool fresh)
{
	struct agent_era_file *r = &h->disk.record;

	if (fresh) {
		h->config.bootstrap = h->disk.bootstrap && !r->is_marked && is_desired(h);
		h->disk.bootstrap = h->id == s->plan.founder; /* there it stays in the unit */
		r->is_marked |= h->config.bootstrap;
		if (h->config.bootstrap && h->lives)
			sim_mark(s, MARK_FOUNDS_AGAIN);
		h->config.is_known_new = s->plan.is_space && h->config.bootstrap;
		if (h->config.is_known_new && s->disks.history)
			sim_mark(s, latest_era(s) ? MARK_FOUNDS_AFTER_ERA : MARK_FOUNDS_LATE);
	}
	h->config.stands_first = fresh && h->config.is_known_new && !h->config.rank;
	h->config.record = *r;
	h->config.record.kept = is_desired(h) || r->exists || r->is_hidden;
	if (!r->exists || r->is_current)
		h->config.record.gone_ns = r->is_marked ? host_clock(s, h) : 0;
}

/* ---- writing ---- */

static bool majority_keeps_history(const struct sim *s)
{
	struct voter_list l = latest_list(s);
	unsigned n = 0;

	for (uint32_t i = 0; i < l.n; i++)
		n += s->disks.history && s->host[l.voters[i]].disk.record.history == s->disks.history;
	return 2 * n > l.n;
}

/* As era_file_write(): a later era stays, and a later list. */
static void store(struct sim *s, struct disk *d)
{
	struct agent_era_file *r = &d->record, before = *r;

	r->exists = r->is_marked = r->is_current = true;
	r->is_hidden = false;
	r->era = MAX(r->era, d->written.era);
	r->history = d->written.history;
	if (d->written.voters.version >= r->voters.version)
		r->voters = d->written.voters;
	r->voters.added = 0; /* is not stored */
	s->disks.version = MAX(s->disks.version, r->voters.version);
	s->disks.history_is_kept |= majority_keeps_history(s);
	if (before.exists && (before.era != r->era || before.voters.version != r->voters.version))
		d->image[d->n_images++ % DISK_IMAGES] = before;
}

/* 0 or -errno. */
static int finish_write(struct sim *s, struct disk *d)
{
	d->writes = false;
	if (sim_smooth(s) || (s->now_ns >= d->fails_until && !sim_chance(s, 1, 10))) {
		store(s, d);
		d->failures = 0;
		return 0;
	}
	d->failures++;
	sim_mark(s, MARK_RECORD_FAILED);
	if (sim_chance(s, 3, 4))
		return -ENOSPC;
	sim_mark(s, MARK_RECORD_FAILED_STORED);
	store(s, d);
	return -EIO;
}

void disk_write(struct sim *s, struct host *h, const struct agent_action *a)
{
	struct disk *d = &h->disk;
	uint64_t takes_ns = sim_about(s, sim_smooth(s) ? MS : ONE_OF(s, 100 * US, 10 * MS, 300 * MS));

	CHECK(s, h->config.record.kept, "host %u writes a record, and keeps none", h->id);
	CHECK(s, !d->writes || d->writer != h->lives, "host %u writes two records at once", h->id);
	if (d->writes) /* the child of the agent before */
		finish_write(s, d);
	trace(s, "host %u: writes its record: era %u, list %llx", h->id, a->era,
	      (unsigned long long)a->voters->version);
	if (state_of(h)->votes && a->era > era_of(agent_paxos(h->agent)->memory->promised))
		s->disks.reserved_era = MAX(s->disks.reserved_era, a->era);
	d->written = (struct agent_era_file){ .era = a->era, .history = a->history, .voters = *a->voters };
	d->writes = true;
	d->writer = h->lives;
	d->done_ns = s->now_ns + takes_ns;
	sim_at(s, d->done_ns, (struct event){ .kind = EVENT_DISK, .a = h->id, .number = ++d->n_writes });
}

void disk_written(struct sim *s, struct host *h, uint64_t number)
{
	struct disk *d = &h->disk;
	struct parcel *p;
	int error;

	if (!d->writes || number != d->n_writes)
		return;
	error = finish_write(s, d);
	trace(s, "host %u: its record is %s", h->id, error ? "not written" : "written");
	if (!h->agent || d->writer != h->lives) {
		sim_mark(s, MARK_RECORD_UNANSWERED);
		return;
	}
	p = malloc(sizeof(*p) + sizeof(error));
	ASSERT(p);
	*p = (struct parcel){ .kind = PARCEL_RECORDED, .connection = d->written.history, .len = d->written.era };
	memcpy(p->bytes, &error, sizeof(error));
	host_receive(s, h, p);
}

/* With the machine, or only with paxshmd. */
void disk_state_lost(struct sim *s, struct host *h)
{
	struct disk *d = &h->disk;

	if (d->writes) {
		bool arrives = sim_chance(s, 1, 2);

		sim_mark(s, arrives ? MARK_RECORD_CUT_STORED : MARK_RECORD_CUT);
		if (arrives)
			store(s, d);
	}
	d->writes = false;
	d->failures = 0;
	d->voted_before = d->voted;
	s->disks.founder_is_lost |= d->record.is_marked && !d->record.exists;
	if (d->record.is_current && sim_chance(s, 1, 3))
		return;
	d->record.is_current = false;
	d->record.gone_ns = host_clock(s, h);
}

void disk_fail(struct sim *s, struct host *h)
{
	h->disk.fails_until = s->now_ns + sim_pick(s, 100 * MS, 3 * SECOND);
	trace(s, "host %u: its disk cannot be written until %.6f", h->id, (double)h->disk.fails_until / 1e9);
}

/* The agent waits for a second, and twice as long after each further failure. */
uint64_t disks_retry_ns(const struct sim *s)
{
	uint64_t done_ns = s->now_ns;
	unsigned failures = 0;

	for (const struct host *h = s->host + 1; h <= s->host + s->n_hosts; h++) {
		failures = MAX(failures, h->disk.failures);
		if (h->disk.writes)
			done_ns = MAX(done_ns, h->disk.done_ns);
	}
	return done_ns - s->now_ns + (failures ? MIN(SECOND << MIN(failures - 1, 6u), 60 * SECOND) : 0);
}

/* ---- votes ---- */

void disk_check_vote(struct sim *s, struct host *h)
{
	uint32_t era = era_of(agent_paxos(h->agent)->memory->promised);

	CHECK(s, !era || !h->config.record.kept || h->disk.record.era >= era,
	      "host %u votes in era %u, and its disk knows of era %u", h->id, era, h->disk.record.era);
	h->disk.voted = MAX(h->disk.voted, era + 1);
}

void disk_check_own_vote(struct sim *s, const struct host *h)
{
	uint32_t era = era_of(agent_paxos(h->agent)->memory->promised);

	CHECK(s, era >= h->disk.voted_before,
	      "host %u takes a vote in era %u, and an earlier state of it voted in era %u", h->id, era,
	      h->disk.voted_before - 1);
}

/* Votes of its earlier states ended when its host was removed from the list. */
void disks_voter_added(struct sim *s, uint64_t nonce)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (state_of(&s->host[id]) && state_of(&s->host[id])->nonce == nonce)
			s->host[id].disk.voted_before = 0;
}

static bool some_disk_has(const struct sim *s, uint64_t history)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (s->host[id].disk.record.history == history)
			return true;
	return false;
}

/* A voter that had written a forgotten founding, and missed the next one, may bring it back. */
void disks_founded(struct sim *s, uint64_t history)
{
	CHECK(s, !s->plan.is_space || history == SEEDED_HISTORY,
	      "a space begins with another history than its seeds name");
	if (s->disks.history && history != s->disks.history) {
		CHECK(s, !s->disks.history_is_kept || (s->disks.founding_is_forgotten && some_disk_has(s, history)),
		      "an era begins with another history than a majority of the voters had on disk");
		sim_mark(s, MARK_FOUNDING_FORGOTTEN);
		s->disks.founding_is_forgotten = true;
	}
	s->disks.history = history;
}

bool disk_is_left_over(const struct sim *s, const struct host *h)
{
	return s->disks.founding_is_forgotten && state_of(h) && h->memory.tables->agreed.history &&
	       h->memory.tables->agreed.history != s->disks.history;
}

/* With another list of voters, too, it is refused in each of its states. */
void disk_remove_left_over(struct sim *s, struct host *h)
{
	struct agent_era_file *r = &h->disk.record;

	if (!s->disks.founding_is_forgotten || !r->history || r->history == s->disks.history ||
	    h->memory.tables->agreed.history || !sim_leader(s))
		return;
	host_lose_memory(s, h);
	trace(s, "host %u: its record is of a forgotten founding, and is removed", h->id);
	*r = (struct agent_era_file){ .is_marked = true };
	s->disks.some_lost = true;
}

bool disk_founds_apart(const struct sim *s, const struct host *h)
{
	return s->disks.version && h->votes && !era_of(h->promised) && !h->memory.tables->agreed.history;
}

bool disk_knows_votes(const struct host *h)
{
	return state_of(h) ? state_of(h)->era_voted != NEVER : h->disk.record.exists;
}

bool disks_know_history(const struct sim *s)
{
	unsigned n = 0;

	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct agent_era_file *r = &s->host[id].disk.record;

		if (r->exists && !r->history)
			return false;
		n += r->exists;
	}
	return s->disks.some_lost || s->disks.version || 2 * n > s->plan.voters;
}

/* ---- too few are left ---- */

static bool majority_knows_votes(const struct sim *s, const struct host *but)
{
	struct voter_list l = latest_list(s);
	unsigned n = 0;

	for (uint32_t i = 0; i < l.n; i++)
		n += &s->host[l.voters[i]] != but && disk_knows_votes(&s->host[l.voters[i]]);
	return 2 * n > l.n;
}

bool disks_too_few(const struct sim *s)
{
	return (s->disks.some_lost || s->disks.founder_is_lost) && !majority_knows_votes(s, NULL);
}

bool disks_wait_for_person(struct sim *s)
{
	if (sim_leader(s) || !disks_too_few(s)) {
		s->disks.stands_ns = 0;
		return false;
	}
	if (!s->disks.stands_ns)
		s->disks.stands_ns = s->now_ns;
	/* blank voters would have joined a founder, too */
	return s->now_ns - s->disks.stands_ns > sim_era_ns(s) + 3 * SECOND;
}

/* ---- disks that forget ---- */

/* Every voter that has its vote in one of the eras from `first` on knows that h was there, if h voted there. */
static bool voters_remember(const struct sim *s, const struct host *h, uint32_t first)
{
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct host *other = &s->host[id];
		const struct tables *t = other->memory.tables;
		uint32_t era = era_of(other->promised);

		if (other == h || !state_of(other) || !state_of(other)->votes || era < first || era >= h->disk.voted)
			continue;
		if (!t->ready || tables_host(t, h->id)->incarnation <= era_begin(era))
			return false;
	}
	return true;
}

/* It could help to begin the latest era once more, or one whose tokens were reserved, or one with an earlier list. */
static bool is_behind(const struct sim *s, const struct host *h)
{
	const struct agent_era_file *r = &h->disk.record;
	const struct agent_state_header *p = state_of(h);
	uint32_t era = MAX(latest_era(s), s->disks.reserved_era);

	/* it is about to write a record of the first era */
	if (h->id == s->plan.founder && !r->exists && !r->is_hidden)
		return true;
	if (p && p->era_voted != NEVER && (p->era_voted < era || p->voters.version < s->disks.version))
		return true;
	return r->exists && (r->era < era || r->voters.version < s->disks.version);
}

static bool is_minority_behind(const struct sim *s, const struct host *h, const struct voter_list *l)
{
	unsigned n = 0;

	for (uint32_t i = 0; i < l->n; i++)
		n += l->voters[i] == h->id || is_behind(s, &s->host[l->voters[i]]);
	return 2 * n <= l->n || voter_list_place(l, h->id) < 0;
}

/* Whether others make good what this disk would forget: every majority has a voter whose record is right. */
static bool may_forget_eras(const struct sim *s, const struct host *h, const struct agent_era_file *image)
{
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct host *other = &s->host[id];

		if (!is_minority_behind(s, h, &other->disk.record.voters) ||
		    (state_of(other) && !is_minority_behind(s, h, &state_of(other)->voters)))
			return false;
	}
	return is_minority_behind(s, h, &image->voters) && voters_remember(s, h, image->era + 1);
}

/* On links that keep the order of frames: the voters tell it before all else. */
bool disk_put_back(struct sim *s, struct host *h)
{
	struct disk *d = &h->disk;
	struct agent_era_file image;

	if (!d->n_images || s->plan.datagrams || !disks_know_history(s))
		return false;
	image = d->image[sim_pick(s, 0, MIN(d->n_images, DISK_IMAGES) - 1)];
	if (!image.history || !may_forget_eras(s, h, &image))
		return false;
	host_lose_memory(s, h);
	trace(s, "host %u: an old image of its disk is put back: era %u, list %llx", h->id, image.era,
	      (unsigned long long)image.voters.version);
	sim_mark(s, MARK_DISK_OLD);
	if (image.era + 1 < d->voted)
		sim_mark(s, MARK_DISK_OLD_ERA);
	if (image.voters.version < d->record.voters.version)
		sim_mark(s, MARK_DISK_OLD_LIST);
	d->record = image;
	d->record.is_current = false;
	d->record.gone_ns = host_clock(s, h);
	return true;
}

static bool another_has_record(const struct sim *s, const struct host *h)
{
	struct voter_list voters = latest_list(s);

	for (unsigned id = 1; id <= s->plan.voters; id++)
		if (id != h->id && voter_list_place(&voters, (uint16_t)id) >= 0 && s->host[id].disk.record.exists &&
		    s->host[id].disk.record.history)
			return true;
	return false;
}

/* A mark without a record counts as --bootstrap (bootstrap.c). */
static bool somebody_would_found(const struct sim *s)
{
	for (unsigned id = 1; id <= s->plan.voters; id++) {
		const struct agent_era_file *r = &s->host[id].disk.record;

		if (r->is_marked && !r->exists && !r->is_hidden)
			return true;
	}
	return s->plan.founder;
}

/* Beside --bootstrap one record must be left, or the cluster is founded anew, as it should be. A founder writes a
 * record of the first era: that is an old one. */
static bool may_lose(const struct sim *s, const struct host *h)
{
	struct agent_era_file first = { .voters = latest_list(s) };

	if (!disks_know_history(s) || (!s->plan.loses_most_disks && !majority_knows_votes(s, h)))
		return false;
	return !somebody_would_found(s) ||
	       (another_has_record(s, h) &&
		(h->id != s->plan.founder || (voters_remember(s, h, 0) && may_forget_eras(s, h, &first))));
}

bool disk_lose(struct sim *s, struct host *h)
{
	bool is_unreadable = h->disk.record.exists && sim_chance(s, 1, 4);

	if (!may_lose(s, h))
		return false;
	host_lose_memory(s, h);
	trace(s, "host %u: %s", h->id, is_unreadable ? "its record cannot be read any more" : "has a new disk");
	if (h->disk.record.exists)
		sim_mark(s, is_unreadable ? MARK_RECORD_UNREADABLE : MARK_DISK_LOST);
	h->disk.record = (struct agent_era_file){ .is_hidden = is_unreadable, .is_marked = is_unreadable };
	h->disk.bootstrap &= !s->plan.is_space; /* its register is lost, too */
	s->disks.some_lost = true;
	return true;
}
