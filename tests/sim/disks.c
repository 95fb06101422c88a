/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disks: simulates each host's state directory, which holds the founding mark and the era file. Writes can be slow,
 * fail, or be interrupted by a power cut. Disks can be lost, or be replaced by an old image.
 *
 * may_forget_eras() and may_lose() limit the faults to those that paxshm tolerates ("Corner cases" in
 * docs/dev/design.md). */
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
		const struct voter_list *l = state_of(h) ? &state_of(h)->voters : &h->disk.era_file.voters;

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

/* ---- what a starting agent reads from its disk ---- */

/* Writes the initial era file of a space, as the keeper does. Sometimes a power cut prevents the bootstrap after it. */
static void seed(struct sim *s, struct host *h)
{
	struct agent_era_file *r = &h->disk.era_file;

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

/* Returns the delay of a host's first start. A space's voters may start late, but only if their list never changes. */
uint64_t disk_first_start_ns(struct sim *s, const struct host *h)
{
	bool is_late = s->plan.is_space && h->voter && !s->plan.voters_ns && sim_chance(s, 1, 3);

	return sim_pick(s, 0, is_late ? s->plan.duration_ns : 200 * MS);
}

void disk_read(struct sim *s, struct host *h, bool fresh)
{
	struct agent_era_file *r = &h->disk.era_file;

	if (fresh) {
		h->config.bootstrap = h->disk.bootstrap && !r->is_marked && is_desired(h);
		h->disk.bootstrap = h->id == s->plan.founder; /* later starts have --bootstrap on this one host only */
		r->is_marked |= h->config.bootstrap;
		if (h->config.bootstrap && h->starts)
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

/* ---- writing era files ---- */

static bool majority_keeps_history(const struct sim *s)
{
	struct voter_list l = latest_list(s);
	unsigned n = 0;

	for (uint32_t i = 0; i < l.n; i++)
		n += s->disks.history && s->host[l.voters[i]].disk.era_file.history == s->disks.history;
	return 2 * n > l.n;
}

/* Stores the pending era file. Like era_file_write(), it never lowers the era or the voter list's version. */
static void store(struct sim *s, struct disk *d)
{
	struct agent_era_file *r = &d->era_file, before = *r;

	r->exists = r->is_marked = r->is_current = true;
	r->is_hidden = false;
	r->era = MAX(r->era, d->written.era);
	r->history = d->written.history;
	if (d->written.voters.version >= r->voters.version)
		r->voters = d->written.voters;
	r->voters.added = 0; /* a real era file does not store `added` */
	s->disks.version = MAX(s->disks.version, r->voters.version);
	s->disks.history_is_kept |= majority_keeps_history(s);
	if (before.exists && (before.era != r->era || before.voters.version != r->voters.version))
		d->image[d->n_images++ % DISK_IMAGES] = before;
}

/* Completes the pending write of an era file, which may fail. Returns 0 or -errno. */
static int finish_write(struct sim *s, struct disk *d)
{
	d->writes = false;
	if (faults_over(s) || (s->now_ns >= d->fails_until && !sim_chance(s, 1, 10))) {
		store(s, d);
		d->failures = 0;
		return 0;
	}
	d->failures++;
	sim_mark(s, MARK_ERA_FILE_FAILED);
	if (sim_chance(s, 3, 4))
		return -ENOSPC;
	sim_mark(s, MARK_ERA_FILE_FAILED_STORED);
	store(s, d);
	return -EIO;
}

void disk_write(struct sim *s, struct host *h, const struct agent_action *a)
{
	struct disk *d = &h->disk;
	uint64_t takes_ns = sim_about(s, faults_over(s) ? MS : ONE_OF(s, 100 * US, 10 * MS, 300 * MS));

	CHECK(s, h->config.record.kept, "host %u writes an era file, and keeps none", h->id);
	CHECK(s, !d->writes || d->writer != h->starts, "host %u writes two era files at once", h->id);
	if (d->writes) /* first complete a write that the previous agent left pending */
		finish_write(s, d);
	trace(s, "host %u: writes its era file: era %u, list %llx", h->id, a->era,
	      (unsigned long long)a->voters->version);
	if (state_of(h)->votes && a->era > era_of(agent_paxos(h->agent)->memory->promised))
		s->disks.reserved_era = MAX(s->disks.reserved_era, a->era);
	d->written = (struct agent_era_file){ .era = a->era, .history = a->history, .voters = *a->voters };
	d->writes = true;
	d->writer = h->starts;
	d->done_ns = s->now_ns + takes_ns;
	sim_at(s, d->done_ns, (struct event){ .kind = EVENT_DISK, .a = h->id, .number = ++d->n_writes });
}

void disk_written(struct sim *s, struct host *h, uint64_t number)
{
	struct disk *d = &h->disk;
	struct packet *p;
	int error;

	if (!d->writes || number != d->n_writes)
		return;
	error = finish_write(s, d);
	trace(s, "host %u: its era file is %s", h->id, error ? "not written" : "written");
	if (!h->agent || d->writer != h->starts) {
		sim_mark(s, MARK_ERA_FILE_UNANSWERED);
		return;
	}
	p = malloc(sizeof(*p) + sizeof(error));
	ASSERT(p);
	*p = (struct packet){ .kind = PACKET_RECORDED, .connection = d->written.history, .len = d->written.era };
	memcpy(p->bytes, &error, sizeof(error));
	host_receive(s, h, p);
}

/* Updates the disk when the host loses its agent state, by a power cut or because only paxshmd has ended. */
void disk_state_lost(struct sim *s, struct host *h)
{
	struct disk *d = &h->disk;

	if (d->writes) {
		bool arrives = sim_chance(s, 1, 2);

		sim_mark(s, arrives ? MARK_ERA_FILE_CUT_STORED : MARK_ERA_FILE_CUT);
		if (arrives)
			store(s, d);
	}
	d->writes = false;
	d->failures = 0;
	d->voted_before = d->voted;
	s->disks.founder_is_lost |= d->era_file.is_marked && !d->era_file.exists;
	if (d->era_file.is_current && sim_chance(s, 1, 3))
		return;
	d->era_file.is_current = false;
	d->era_file.gone_ns = host_clock(s, h);
}

void disk_fail(struct sim *s, struct host *h)
{
	h->disk.fails_until = s->now_ns + sim_pick(s, 100 * MS, 3 * SECOND);
	trace(s, "host %u: its disk cannot be written until %.6f", h->id, (double)h->disk.fails_until / 1e9);
}

/* Returns the time until all disks are written. An agent retries a failed write after 1 s, then doubles the delay. */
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

/* ---- checks of a host's votes against its disk ---- */

void disk_check_vote(struct sim *s, struct host *h)
{
	uint32_t era = era_of(agent_paxos(h->agent)->memory->promised);

	CHECK(s, !era || !h->config.record.kept || h->disk.era_file.era >= era,
	      "host %u votes in era %u, and its disk knows of era %u", h->id, era, h->disk.era_file.era);
	h->disk.voted = MAX(h->disk.voted, era + 1);
}

void disk_check_own_vote(struct sim *s, const struct host *h)
{
	uint32_t era = era_of(agent_paxos(h->agent)->memory->promised);

	CHECK(s, era >= h->disk.voted_before,
	      "host %u takes a vote in era %u, and an earlier state of it voted in era %u", h->id, era,
	      h->disk.voted_before - 1);
}

/* Forgets the earlier votes of a newly added voter: they stopped counting when its host was removed from the list. */
void disks_voter_added(struct sim *s, uint64_t nonce)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (state_of(&s->host[id]) && state_of(&s->host[id])->nonce == nonce)
			s->host[id].disk.voted_before = 0;
}

static bool some_disk_has(const struct sim *s, uint64_t history)
{
	for (unsigned id = 1; id <= s->n_hosts; id++)
		if (s->host[id].disk.era_file.history == history)
			return true;
	return false;
}

/* Checks that a new era keeps the cluster's history id. The id may change only around an abandoned bootstrap. */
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

/* Removes the era file that an abandoned bootstrap left on a host that cannot join the cluster because of it. */
void disk_remove_left_over(struct sim *s, struct host *h)
{
	struct agent_era_file *r = &h->disk.era_file;

	if (!s->disks.founding_is_forgotten || !r->history || r->history == s->disks.history ||
	    h->memory.tables->agreed.history || !sim_leader(s))
		return;
	host_lose_memory(s, h);
	trace(s, "host %u: its era file is of a forgotten founding, and is removed", h->id);
	*r = (struct agent_era_file){ .is_marked = true };
	s->disks.some_lost = true;
}

bool disk_founds_apart(const struct sim *s, const struct host *h)
{
	return s->disks.version && h->votes && !era_of(h->promised) && !h->memory.tables->agreed.history;
}

bool disk_knows_votes(const struct host *h)
{
	return state_of(h) ? state_of(h)->era_voted != NEVER : h->disk.era_file.exists;
}

bool disks_know_history(const struct sim *s)
{
	unsigned n = 0;

	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct agent_era_file *r = &s->host[id].disk.era_file;

		if (r->exists && !r->history)
			return false;
		n += r->exists;
	}
	return s->disks.some_lost || s->disks.version || 2 * n > s->plan.voters;
}

/* ---- too few voters have an era file ---- */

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

bool disks_need_admin(struct sim *s)
{
	if (sim_leader(s) || !disks_too_few(s)) {
		s->disks.stalled_ns = 0;
		return false;
	}
	if (!s->disks.stalled_ns)
		s->disks.stalled_ns = s->now_ns;
	/* Give up only after a new era could have begun, and voters with empty disks could have joined a bootstrap. */
	return s->now_ns - s->disks.stalled_ns > sim_era_ns(s) + 3 * SECOND;
}

/* ---- lost disks and old images ---- */

/* Whether every other voter of an era from `first` to the last in which `h` voted has `h` registered in its tables. */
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

/* Whether the host knows only an outdated era or list of voters, and so could help to begin an era twice. */
static bool is_behind(const struct sim *s, const struct host *h)
{
	const struct agent_era_file *r = &h->disk.era_file;
	const struct agent_state_header *p = state_of(h);
	uint32_t era = MAX(latest_era(s), s->disks.reserved_era);

	/* A host with --bootstrap and no era file counts as outdated: it will write one for the first era. */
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

/* Whether it is safe to put `image` on this disk: every majority must keep a voter whose era file is up to date. */
static bool may_forget_eras(const struct sim *s, const struct host *h, const struct agent_era_file *image)
{
	for (unsigned id = 1; id <= s->n_hosts; id++) {
		const struct host *other = &s->host[id];

		if (!is_minority_behind(s, h, &other->disk.era_file.voters) ||
		    (state_of(other) && !is_minority_behind(s, h, &state_of(other)->voters)))
			return false;
	}
	return is_minority_behind(s, h, &image->voters) && voters_remember(s, h, image->era + 1);
}

/* Restores an old image of the host's disk. Returns false if paxshm need not survive that now, as on links that lose or
 * reorder frames: the host relies on a warning from the other voters in the first frame of each link. */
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
	if (image.voters.version < d->era_file.voters.version)
		sim_mark(s, MARK_DISK_OLD_LIST);
	d->era_file = image;
	d->era_file.is_current = false;
	d->era_file.gone_ns = host_clock(s, h);
	return true;
}

static bool another_has_era_file(const struct sim *s, const struct host *h)
{
	struct voter_list voters = latest_list(s);

	for (unsigned id = 1; id <= s->plan.voters; id++)
		if (id != h->id && voter_list_place(&voters, (uint16_t)id) >= 0 && s->host[id].disk.era_file.exists &&
		    s->host[id].disk.era_file.history)
			return true;
	return false;
}

/* Whether a voter would bootstrap the cluster: it has --bootstrap, or a founding mark but no era file (bootstrap.c). */
static bool somebody_would_found(const struct sim *s)
{
	for (unsigned id = 1; id <= s->plan.voters; id++) {
		const struct agent_era_file *r = &s->host[id].disk.era_file;

		if (r->is_marked && !r->exists && !r->is_hidden)
			return true;
	}
	return s->plan.founder;
}

/* Whether paxshm must survive the loss of this disk. If a voter would bootstrap, another era file must remain, or a
 * second cluster results. A host with --bootstrap rewrites a first-era file, so it counts as an old disk image. */
static bool may_lose(const struct sim *s, const struct host *h)
{
	struct agent_era_file first = { .voters = latest_list(s) };

	if (!disks_know_history(s) || (!s->plan.loses_most_disks && !majority_knows_votes(s, h)))
		return false;
	return !somebody_would_found(s) ||
	       (another_has_era_file(s, h) &&
		(h->id != s->plan.founder || (voters_remember(s, h, 0) && may_forget_eras(s, h, &first))));
}

bool disk_lose(struct sim *s, struct host *h)
{
	bool is_unreadable = h->disk.era_file.exists && sim_chance(s, 1, 4);

	if (!may_lose(s, h))
		return false;
	host_lose_memory(s, h);
	trace(s, "host %u: %s", h->id, is_unreadable ? "its era file cannot be read any more" : "has a new disk");
	if (h->disk.era_file.exists)
		sim_mark(s, is_unreadable ? MARK_ERA_FILE_UNREADABLE : MARK_DISK_LOST);
	h->disk.era_file = (struct agent_era_file){ .is_hidden = is_unreadable, .is_marked = is_unreadable };
	h->disk.bootstrap &= !s->plan.is_space; /* a space bootstraps only by its ledger, which is lost too */
	s->disks.some_lost = true;
	return true;
}
