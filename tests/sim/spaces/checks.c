/* SPDX-License-Identifier: Apache-2.0 */
/* checks: the invariants of spaces, which must hold under all faults. README.md lists them. */
#include <inttypes.h>
#include <stdarg.h>

#include "tests/sim/spaces/site.h"

struct site site;
uint64_t marks[MARKS_END];

void trace(const char *format, ...)
{
	va_list args;

	if (!site.traces)
		return;
	printf("%6llu ms  ", site.now_ns / NS_PER_MS);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	putchar('\n');
}

void fail(const char *format, ...)
{
	va_list args;

	printf("seed %" PRIu64 ", at %llu ms: ", site.seed, site.now_ns / NS_PER_MS);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\nreplay: sim-spaces --seed %" PRIu64 "\n", site.seed);
	exit(1);
}

void check_new_vote(const struct host *h, uint64_t space, uint32_t era)
{
	ASSERT(era < ARRAY_LEN(site.past[space].has_voted[0]));
	if (site.past[space].has_voted[h->id][era])
		fail("host %u votes twice in era %u of space %" PRIu64, h->id, era, space);
}

void check_seed(const struct host *h, const struct space_record *record, bool founds)
{
	const struct past *p = &site.past[record->space];

	for (uint32_t era = founds ? 0 : record->era + 1; era < ARRAY_LEN(p->has_voted[0]); era++)
		if (p->has_voted[h->id][era])
			fail("host %u has voted in era %u of space %" PRIu64 ", and its seed denies that", h->id, era,
			     record->space);
}

void check_grant(uint64_t space, uint64_t token, uint32_t generation)
{
	struct past *p = &site.past[space];

	if (p->grants && token == 1)
		fail("space %" PRIu64 " has two histories", space);
	if (token <= p->token)
		fail("space %" PRIu64 " grants token %" PRIx64 " after %" PRIx64, space, token, p->token);
	if (generation < p->removed_generation)
		fail("space %" PRIu64 " grants a lock after its removal", space);
	p->token = token;
	p->grants++;
	marks[MARK_GRANT]++;
}

static void decide(uint64_t space, uint32_t generation, uint32_t locks)
{
	struct decided *d = &site.past[space].generations[generation];

	ASSERT(generation < ARRAY_LEN(site.past[space].generations));
	if (d->is_known && d->locks != locks)
		fail("generation %u of space %" PRIu64 " was decided with %u locks, and now with %u", generation, space,
		     d->locks, locks);
	*d = (struct decided){ .is_known = true, .locks = locks };
	site.past[space].decided_generation = MAX(site.past[space].decided_generation, generation);
}

void check_leader_knows(const struct space_record *record)
{
	const struct past *p = &site.past[record->space];

	if (record->generation < p->decided_generation)
		fail("generation %u of space %" PRIu64 " is lost", p->decided_generation, record->space);
	if (p->generations[record->generation].is_known)
		decide(record->space, record->generation, record->locks);
}

void check_replaced(const struct space_record *before)
{
	if (!before->generation)
		return;
	decide(before->space, before->generation, before->locks);
	marks[MARK_FOUNDED_AGAIN] += !before->locks;
}

void check_verdict(const struct space_verdict *v)
{
	const struct space_question *q = &v->question;
	struct past *p = &site.past[q->space];

	site.verdict = *v;
	if (v->answer != SPACE_DONE)
		return;
	decide(q->space, q->generation + 1, q->locks);
	if (q->generation < p->done_generation)
		return;
	marks[q->locks ? MARK_RESIZED : MARK_REMOVED]++;
	p->done_generation = q->generation + 1;
	if (!q->locks)
		p->removed_generation = p->done_generation;
}

/* Checks that a voter whose ledger claims to be complete has a record of every space in which its vote has counted. */
void check_complete(const struct host *h)
{
	if (!h->ledger || !h->ledger->list || h->ledger->complete_for != h->ledger->list || h->current != site.current)
		return;
	EACH_SPACE(space)
		if (has(site.past[space].voters, h) && !space_ledger_record(h->ledger, space).generation &&
		    !keeper_record(h, space).generation)
			fail("host %u is complete, and does not know space %" PRIu64, h->id, space);
}

/* Whether two records of a space agree. Sizes may differ without a ballot, as release 0.2.0 left them. */
static bool is_same(const struct space_record *a, const struct space_record *b)
{
	return a->generation == b->generation && a->ballot == b->ballot && a->era == b->era &&
	       (a->locks == b->locks || !a->ballot);
}

static void check_host(const struct host *h, const struct space_record *agreed)
{
	const struct instance *instance = &h->instances[agreed->space];
	struct space_record own = keeper_record(h, agreed->space);
	bool is_voter = has(site.current, h);

	if (is_voter && !is_same(&own, agreed))
		fail("the ledgers of host %u and the leader differ for space %" PRIu64, h->id, agreed->space);
	if (is_voter && agreed->locks && !instance->generation)
		fail("voter %u does not run space %" PRIu64, h->id, agreed->space);
	if (instance->generation && agreed->ballot &&
	    (instance->generation != agreed->generation || instance->locks != agreed->locks))
		fail("host %u runs generation %u of space %" PRIu64 ", not %u", h->id, instance->generation,
		     agreed->space, agreed->generation);
}

void check_converged(void)
{
	EACH_SPACE(space) {
		struct space_record agreed = keeper_record(&site.hosts[site.leader], space);

		if (site.past[space].grants && !agreed.generation)
			fail("the voters have forgotten space %" PRIu64, space);
		check_leader_knows(&agreed);
		EACH_HOST(h) {
			struct space_record known = space_ledger_record(h->ledger, space);

			/* Skip an observer whose newer record the voters lost with a disk: it stays until idle. */
			if (has(site.current, h) || !space_record_is_newer(&known, &agreed))
				check_host(h, &agreed);
		}
	}
}
