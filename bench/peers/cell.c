/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/cell.h"

#include <string.h>

#include "bench/peers/exclusion.h"

#define PREPARE_TURN_NS (20 * NS_PER_MS)
#define PREPARE_TIMEOUT_NS (60 * NS_PER_S)
#define CHECK_HOLDERS 8u /* the check sees the lock change hands so often */
#define KEY_PREFIX 14u   /* of a key's file name; the rest is a counter */

/* ---- in a worker ---- */

static char last_key[PEER_KEY + 1] = KEY_FOLDER;

/* Counts in place, because formatting a key costs a tenth of a pipelined pair. */
static const char *fresh_key(void)
{
	for (char *digit = last_key + PEER_KEY - 1; ++*digit > '9'; digit--)
		*digit = '0';
	return last_key;
}

static void program_begin(struct worker *w, const void *with)
{
	const struct cell *c = with;
	char *file = last_key + PEER_KEY - PEER_FILE;

	memset(file, '0', PEER_FILE);
	snprintf(file, KEY_PREFIX + 1, "%06x%08x", (unsigned)getpid() & 0xffffffu, (uint32_t)now_ns());
	file[KEY_PREFIX] = '0';
	if (crew_pins)
		worker_pin(0, peer_core(w->index));
	c->peer->open(w, c->work);
}

static bool fresh_pair(struct worker *w, const struct peer *peer)
{
	const char *key = fresh_key();
	uint64_t start = now_ns();

	if (!peer->acquire(w, key))
		return false;
	worker_saw(w, start, now_ns());
	return peer->release(w, key);
}

static bool fresh_batch(struct worker *w, const struct peer *peer)
{
	struct peer_batch batch;

	for (unsigned i = 0; i < PEER_BATCH; i++)
		memcpy(batch.key[i], fresh_key(), sizeof(batch.key[i]));
	if (!peer->pairs(w, &batch))
		return false;
	w->done += PEER_BATCH;
	return true;
}

/* Only a change of holder counts. Otherwise a lock would gain from starving the other programs. */
static bool hot_pair(struct worker *w, const struct cell *c)
{
	if (!c->peer->acquire(w, PEER_HOT_KEY))
		return false;
	enum visit visit = exclusion_visit(worker_shared(w), w->index, c->checking);

	w->done += visit == VISIT_NEW_HOLDER;
	if (visit == VISIT_OVERLAP)
		worker_fail(w, EXCLUSION_BROKEN);
	return c->peer->release(w, PEER_HOT_KEY) && visit != VISIT_OVERLAP;
}

static void program_turn(struct worker *w, const void *with)
{
	const struct cell *c = with;
	bool ok;

	/* At least once: on a busy machine a short turn can be over before this process runs. */
	do
		ok = c->work == WORK_HOT      ? hot_pair(w, c)
		     : c->work == WORK_FLIGHT ? fresh_batch(w, c->peer)
					      : fresh_pair(w, c->peer);
	while (ok && worker_goes_on(w));
	if (c->peer->after_turn)
		c->peer->after_turn(w);
}

/* ---- in paxbench ---- */

bool peer_does(const struct peer *peer, enum work work)
{
	return work == WORK_FLIGHT ? peer->pairs != NULL : work == WORK_HOT || !peer->only_hot;
}

void cell_begin(struct cell *c)
{
	struct crew_plan plan = { .name = c->peer->name,
				  .n = c->programs,
				  .begin = program_begin,
				  .turn = program_turn,
				  .end = c->peer->close,
				  .with = c,
				  .shared_bytes = sizeof(struct exclusion) };

	c->series = series_new(c->peer->begin ? NULL : &plan);
	if (c->peer->begin)
		c->peer->begin(c);
}

bool cell_turn(struct cell *c, unsigned round, uint64_t ns)
{
	if (!c->peer->turn)
		return series_turn(c->series, round, ns);
	if (!c->series->errors)
		c->peer->turn(c, round, ns);
	return !c->series->errors;
}

struct series *cell_end(struct cell *c)
{
	if (c->peer->end)
		c->peer->end(c);
	crew_stop(&c->series->crew);
	return c->series;
}

static bool work_until(struct cell *c, uint64_t done, struct peer_status *status)
{
	uint64_t give_up = now_ns() + PREPARE_TIMEOUT_NS;

	cell_begin(c);
	while (cell_turn(c, 0, PREPARE_TURN_NS) && series_done(c->series) < done)
		if (now_ns() > give_up)
			series_fail(c->series, "it grants too few locks to be measured");
	bool ok = !c->series->errors || peer_unavailable(status, PEER_FAILED, "%s", c->series->why);

	series_free(cell_end(c));
	return ok;
}

bool peer_prepare(const struct peer *peer, unsigned keys, struct peer_status *status)
{
	struct cell check = { .peer = peer, .work = WORK_HOT, .programs = PEER_HOSTS, .checking = true };
	struct cell fill = { .peer = peer, .work = WORK_FLIGHT, .programs = PEER_HOSTS };
	/* Twice as many, because the hosts do not get equal shares. */
	uint64_t pairs = (uint64_t)PEER_HOSTS * MIN(2 * peer->keeps, keys);

	return work_until(&check, CHECK_HOLDERS, status) && (!pairs || work_until(&fill, pairs, status));
}
