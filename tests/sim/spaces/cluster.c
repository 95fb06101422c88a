/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster: a model of a space's own cluster, reduced to votes, eras and lists of voters. Each move is atomic and
 * follows the rules of agent/replication, which the main simulator tests. Those are safe if the ledger tells voters the
 * truth.
 */
#include <inttypes.h>

#include "tests/sim/spaces/site.h"

void instance_start(struct host *h, const struct space_record *record, bool founds)
{
	struct space_files *files = &h->disk.files[record->space];
	struct list list = files->has_era_file ? files->list : (struct list){ .voters = h->configured };

	trace("host %u starts space %" PRIu64 ": generation %u, %u locks%s", h->id, record->space, record->generation,
	      record->locks, founds ? ", and founds it" : "");
	files->locks = record->locks;
	h->instances[record->space] = (struct instance){ .generation = record->generation,
							 .locks = record->locks,
							 .founds = founds && has(h->configured, h),
							 .vote = NO_VOTE,
							 .list = list };
}

void instance_stop(struct host *h, uint64_t space)
{
	if (h->instances[space].generation)
		trace("host %u stops space %" PRIu64, h->id, space);
	h->instances[space] = (struct instance){ 0 };
}

/* Returns the hosts whose agent for `space` can link with that of `h`. Links compare sizes, but not generations. */
static host_set linked_with(const struct host *h, uint64_t space)
{
	host_set linked = 0;

	EACH_OF(other, reach_of(h))
		if (other->instances[space].generation && other->instances[space].locks == h->instances[space].locks &&
		    !other->instances[space].founds)
			linked |= set_of(other);
	return linked;
}

static host_set voting_in(host_set hosts, uint64_t space, uint32_t era)
{
	host_set voting = 0;

	EACH_OF(h, hosts)
		if (h->instances[space].vote == era)
			voting |= set_of(h);
	return voting;
}

static void write_era_file(struct host *h, uint64_t space, uint32_t era)
{
	struct space_files *files = &h->disk.files[space];

	files->has_era_file = true;
	files->era = MAX(files->era, era);
	if (h->instances[space].list.version >= files->list.version)
		files->list = h->instances[space].list;
}

static void vote(struct host *h, uint64_t space, uint32_t era, uint32_t slot, struct list list)
{
	struct instance *instance = &h->instances[space];

	if (instance->vote != era)
		trace("host %u votes in era %u of space %" PRIu64 ", voters %x", h->id, era, space, list.voters);
	instance->vote = era;
	instance->slot = slot;
	instance->list = list;
	write_era_file(h, space, era);
}

static void found(struct host *h, uint64_t space)
{
	struct space_files *files = &h->disk.files[space];

	h->instances[space].founds = false;
	if (files->has_mark)
		return;
	files->has_mark = true;
	check_new_vote(h, space, 0);
	vote(h, space, 0, 0, h->instances[space].list);
}

/* ---- with a leader ---- */

static void grant(struct host *leader, uint64_t space, host_set voting, struct list list)
{
	uint32_t era = leader->instances[space].vote, slot = leader->instances[space].slot + 1, generation = 0;

	EACH_OF(h, voting) {
		site.past[space].has_voted[h->id][era] = true;
		generation = MAX(generation, h->instances[space].generation);
		vote(h, space, era, slot, list);
	}
	site.past[space].voters |= voting;
	if (slot == 1)
		trace("space %" PRIu64 " grants in era %u, with hosts %x", space, era, voting);
	check_grant(space, (uint64_t)era << 32 | slot, generation);
}

/* Lets `h` vote if it has never voted in this era (era.c), or if all voters are linked and agree to that (rejoin.c). */
static void give_vote(const struct host *leader, struct host *h, uint64_t space, host_set linked)
{
	const struct instance *instance = &leader->instances[space];
	const struct space_files *files = &h->disk.files[space];

	if (files->has_era_file && files->era > instance->vote)
		return;
	if (files->has_era_file && files->era < instance->vote)
		check_new_vote(h, space, instance->vote);
	else if ((linked & instance->list.voters) == instance->list.voters)
		marks[MARK_REJOIN]++;
	else
		return;
	vote(h, space, instance->vote, instance->slot, instance->list);
}

/* Moves the list of voters towards the configured one, by one voter at a time, as voters.c does. */
static void change_list(struct host *leader, uint64_t space, host_set voting, host_set linked)
{
	const struct instance *instance = &leader->instances[space];
	struct list next = { .voters = next_list(instance->list.voters, leader->configured),
			     .version = (uint64_t)instance->vote << 32 | (instance->slot + 1) };
	host_set added = next.voters & ~instance->list.voters;

	EACH_OF(h, linked & (instance->list.voters | next.voters))
		if (h->configured != leader->configured || (has(added, h) && h->disk.files[space].era > instance->vote))
			return;
	if (next.voters != instance->list.voters && (added & linked) == added &&
	    is_majority(voting | added, next.voters))
		grant(leader, space, voting | added, next);
}

static void lead(struct host *leader, uint64_t space, host_set voting, host_set linked)
{
	const struct instance *instance = &leader->instances[space];

	EACH_OF(h, voting)
		if (h->instances[space].slot > instance->slot)
			return;
	grant(leader, space, voting, instance->list);
	EACH_OF(h, linked & instance->list.voters & ~voting)
		if (!pick(16))
			give_vote(leader, h, space, linked);
	if (pick(2))
		change_list(leader, space, voting, linked);
}

/* ---- without a leader ---- */

/* Lets a voter without an era file join a bootstrap, if all voters are linked and no lock was ever granted. */
static void join_founding(struct host *h, uint64_t space, host_set linked)
{
	const struct instance *instance = &h->instances[space];
	bool has_files = false;

	if ((linked & instance->list.voters) != instance->list.voters)
		return;
	EACH_OF(other, linked) {
		if (other->instances[space].slot || other->disk.files[space].era ||
		    other->instances[space].list.voters != instance->list.voters)
			return;
		has_files |= other->disk.files[space].has_era_file && has(instance->list.voters, other);
	}
	if (has_files && !site.past[space].grants)
		write_era_file(h, space, 0);
}

static void begin_era(struct host *h, uint64_t space, host_set linked)
{
	struct list list = h->instances[space].list;
	host_set ready = 0;
	uint32_t era = 0;

	EACH_OF(other, linked)
		if (other->instances[space].list.version > list.version)
			list = other->instances[space].list;
	EACH_OF(other, linked & list.voters) {
		if (other->instances[space].list.version == list.version &&
		    other->instances[space].list.voters != list.voters)
			continue;
		if (other->disk.files[space].has_era_file)
			ready |= set_of(other);
		era = MAX(era, other->disk.files[space].era + 1);
	}
	if (!is_majority(ready, list.voters) || is_majority(voting_in(ready, space, era - 1), list.voters))
		return;
	if (list.version)
		list.version = (uint64_t)era << 32;
	EACH_OF(other, ready) {
		check_new_vote(other, space, era);
		vote(other, space, era, 0, list);
	}
	marks[MARK_NEW_ERA]++;
}

void instance_step(struct host *h, uint64_t space)
{
	const struct instance *instance = &h->instances[space];
	host_set linked, voting;

	if (!instance->generation || h->disk_hangs)
		return;
	if (instance->founds) {
		found(h, space);
		return;
	}
	if (!has(instance->list.voters, h))
		return;
	linked = linked_with(h, space);
	voting = instance->vote == NO_VOTE ? 0 : voting_in(linked & instance->list.voters, space, instance->vote);
	EACH_OF(other, voting)
		if (other->instances[space].list.version == instance->list.version &&
		    other->instances[space].list.voters != instance->list.voters)
			voting &= ~set_of(other);
	if (is_majority(voting, instance->list.voters))
		lead(h, space, voting, linked);
	else if (!h->disk.files[space].has_era_file)
		join_founding(h, space, linked);
	else if (!pick(4))
		begin_era(h, space, linked);
}
