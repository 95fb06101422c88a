/* SPDX-License-Identifier: Apache-2.0 */
/* keeper: a model of the keeper's side of spaces/space_batch.h. Each step makes one write to the disk. */
#include <inttypes.h>

#include "tests/sim/spaces/site.h"

static struct space_record merged(const struct space_record *a, const struct space_record *b)
{
	struct space_record record = space_record_is_newer(a, b) ? *a : *b;

	record.era = MAX(a->era, b->era);
	return record;
}

static bool has_files(const struct host *h, uint64_t space)
{
	return h->disk.files[space].has_era_file || h->disk.files[space].has_mark;
}

struct space_record keeper_record(const struct host *h, uint64_t space)
{
	struct space_record record = h->disk.ledger.at[space].record;

	record.space = space;
	return record;
}

static bool is_pending(const struct host *h, uint64_t space)
{
	return h->wanted.at[space].record.generation || h->writing.at[space].record.generation;
}

void keeper_start(struct host *h, const struct space_record *record)
{
	const struct space_record *on_disk = &h->disk.ledger.at[record->space].record;
	struct space_files *files = &h->disk.files[record->space];

	if (!record->locks || h->instances[record->space].generation || is_pending(h, record->space))
		return;
	if (on_disk->generation && !on_disk->locks && !has(h->configured, h)) /* a former voter deletes its era file */
		*files = (struct space_files){ .has_mark = files->has_mark };
	instance_start(h, record, false);
}

void keeper_boot(struct host *h)
{
	h->wanted = h->writing = h->answer = (struct batch){ 0 };
	EACH_SPACE(space) {
		struct space_record *record = &h->disk.ledger.at[space].record;
		const struct space_files *files = &h->disk.files[space];

		if (!record->generation && has_files(h, space)) {
			*record = (struct space_record){
				.space = space, .generation = 1, .locks = files->locks, .era = files->era
			};
			marks[MARK_UNRECORDED]++;
		}
		keeper_start(h, record);
	}
}

void keeper_reload(struct host *h)
{
	EACH_SPACE(space)
		keeper_start(h, &h->disk.ledger.at[space].record);
}

/* ---- messages from the agent to the keeper ---- */

static void add(struct batch *b, const struct space_batch_entry *e)
{
	struct space_batch_entry *into = &b->at[e->record.space];

	if (space_record_is_newer(&e->record, &into->record) &&
	    !space_record_same_generation(&e->record, &into->record))
		into->beginning = e->beginning;
	into->record = merged(&e->record, &into->record);
}

void keeper_take(struct host *h, const struct ledger_action *write)
{
	if (h->wanted.voters != h->current)
		EACH_SPACE(space)
			h->wanted.at[space].beginning = SPACE_AS_IT_IS;
	h->wanted.is_used = true;
	h->wanted.voters = h->current;
	h->wanted.complete_for = write->complete_for;
	for (uint32_t i = 0; i < write->n; i++) {
		const struct space_record *record = &write->entries[i].record;
		const struct instance *instance = &h->instances[record->space];

		add(&h->wanted, &write->entries[i]);
		if (record->generation > instance->generation ||
		    (record->generation == instance->generation && record->locks != instance->locks))
			instance_stop(h, record->space);
	}
}

/* ---- the disk ---- */

static void seed(struct host *h, struct space_batch_entry *e)
{
	uint64_t space = e->record.space;
	const struct space_record *old = &h->disk.ledger.at[space].record;
	struct space_files *files = &h->disk.files[space];
	bool was_removed = old->generation && !old->locks;
	struct list list = { .voters = h->writing.voters };

	if (!space_record_is_newer(&e->record, old) || space_record_same_generation(&e->record, old) ||
	    !e->record.locks || h->instances[space].generation || (has_files(h, space) && !was_removed))
		e->beginning = SPACE_AS_IT_IS;
	e->record = merged(&e->record, old);
	if (!h->instances[space].generation)
		e->record.era = MAX(e->record.era, files->era);
	if (e->beginning == SPACE_AS_IT_IS)
		return;
	if (e->record.era)
		e->beginning = SPACE_SEEDED;
	check_seed(h, &e->record, e->beginning == SPACE_BOOTSTRAPPED);
	if (was_removed)
		list.version = ((e->record.era + 1ull) << 32) - UINT16_MAX + e->record.generation;
	trace("host %u seeds space %" PRIu64 " with era %u, voters %x", h->id, space, e->record.era, list.voters);
	if (!files->has_era_file || list.version >= files->list.version)
		files->list = list;
	files->has_era_file = true;
	files->era = MAX(files->era, e->record.era);
	files->locks = e->record.locks;
}

static void write_ledger(struct host *h)
{
	struct batch written = h->writing;

	h->writing = (struct batch){ 0 };
	if (h->disk.ledger.complete_for != written.complete_for)
		trace("host %u is complete for %" PRIx64, h->id, written.complete_for);
	h->disk.ledger.complete_for = written.complete_for;
	h->answer.is_used = true;
	EACH_SPACE(space) {
		const struct space_record *record = &written.at[space].record, *next = &h->wanted.at[space].record;

		if (!record->generation)
			continue;
		trace("host %u records space %" PRIu64 ": generation %u, ballot %" PRIx64 ", %u locks, era %u", h->id,
		      space, record->generation, record->ballot, record->locks, record->era);
		h->disk.ledger.at[space].record = h->answer.at[space].record = *record;
		if (record->locks && !h->instances[space].generation &&
		    (!space_record_is_newer(next, record) || space_record_same_generation(next, record)))
			instance_start(h, record, written.at[space].beginning == SPACE_BOOTSTRAPPED);
	}
}

void keeper_step(struct host *h)
{
	if (h->disk_hangs)
		return;
	if (!h->writing.is_used && h->wanted.is_used) {
		h->writing = h->wanted;
		h->wanted = (struct batch){ 0 };
		h->seeded = 0;
	} else if (h->writing.is_used) {
		while (++h->seeded <= SPACES)
			if (h->writing.at[h->seeded].record.generation) {
				seed(h, &h->writing.at[h->seeded]);
				return;
			}
		write_ledger(h);
	}
}

/* ---- messages from the keeper to the agent ---- */

static const struct space_batch *message_of(const struct host *h, const struct batch *records)
{
	static struct space_batch *b;

	if (!b)
		b = space_batch_new(SPACES);
	ASSERT(b);
	b->complete_for = h->disk.ledger.complete_for;
	b->is_writing = h->wanted.is_used || h->writing.is_used;
	b->n = 0;
	EACH_SPACE(space)
		if (records->at[space].record.generation)
			b->at[b->n++] = (struct space_batch_entry){ .record = records->at[space].record,
								    .has_era_file = h->disk.files[space].has_era_file };
	return b;
}

const struct space_batch *keeper_ledger(struct host *h)
{
	h->answer = (struct batch){ 0 };
	return message_of(h, &h->disk.ledger);
}

const struct space_batch *keeper_answer(struct host *h)
{
	const struct space_batch *b = h->answer.is_used ? message_of(h, &h->answer) : NULL;

	h->answer = (struct batch){ 0 };
	return b;
}
