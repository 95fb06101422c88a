/* SPDX-License-Identifier: Apache-2.0 */
#include "bench/peers/cell.h"

#include <string.h>

#include "bench/harness/process.h"
#include "bench/harness/tcp_sent.h"
#include "bench/peers/death.h"
#include "bench/peers/placement.h"

#define REST_NS (5 * NS_PER_MS) /* a pause that lets replication finish before the next measurement */
#define PREPARE_TURN_NS (20 * NS_PER_MS)
#define PREPARE_TIMEOUT_NS (60 * NS_PER_S)
#define CHECK_HOLDERS 16u               /* cell_check() waits for so many changes of holder */
#define CHECK_HOLD_NS (500 * NS_PER_US) /* holders sleep so long in cell_check(), to expose overlaps */

/* ---- in a worker ---- */

struct programs_shared {
	struct baton batons[PEER_HOSTS];
	struct exclusion sections[];
};

static struct program program;

static void program_begin(struct worker *w, const void *with)
{
	const struct cell *c = with;
	struct programs_shared *shared = worker_shared(w);

	program.pattern = c->pattern;
	program.sections = shared->sections;
	program.batons = shared->batons;
	program.host = w->index % PEER_HOSTS;
	placement_put(getpid(), peer_core(program.host));
	peer_open(c->peer, w, &program);
}

static enum step fresh_batch(struct worker *w, const struct peer *peer)
{
	struct peer_batch batch;

	for (unsigned i = 0; i < PEER_BATCH; i++)
		memcpy(batch.key[i], program_choose(&program)->key, sizeof(batch.key[i]));
	if (!peer->pairs(w, &batch))
		return STEP_FAILED;
	w->done += PEER_BATCH;
	return STEP_DONE;
}

static void program_turn(struct worker *w, const void *with)
{
	const struct cell *c = with;
	enum step step;

	/* Work at least once: on a busy machine the time slice can end before this process runs. */
	do
		step = c->pattern->figure == FIGURE_BATCHES ? fresh_batch(w, c->peer) : program_step(&program, w);
	while (step == STEP_DONE && worker_goes_on(w));
	if (step == STEP_OVERLAP)
		worker_fail(w, EXCLUSION_BROKEN);
	if (c->peer->after_turn)
		c->peer->after_turn(w);
}

/* ---- in paxbench ---- */

void cell_begin(struct cell *c)
{
	struct group_plan plan = { .name = c->peer->name,
				   .n = c->programs,
				   .begin = program_begin,
				   .turn = program_turn,
				   .end = c->peer->close,
				   .with = c,
				   .shared_bytes = sizeof(struct programs_shared) +
						   c->pattern->keys * sizeof(struct exclusion) };

	if (c->pattern->figure == FIGURE_DEATH) {
		c->series = death_series(c);
	} else if (c->peer->begin) {
		c->series = series_new(NULL);
		c->peer->begin(c);
	} else {
		c->series = series_new(&plan);
		c->pids = c->programs;
		memcpy(c->pid, c->series->group.pids, c->pids * sizeof(c->pid[0]));
	}
}

static bool read_frames(const struct cell *c, struct tcp_sent *ret)
{
	pid_t all[ARRAY_LEN(c->pid) + PEER_SERVERS];

	if (!c->servers)
		return false;
	memcpy(all, c->pid, c->pids * sizeof(all[0]));
	memcpy(all + c->pids, c->servers->pid, c->servers->servers * sizeof(all[0]));
	return tcp_sent_by(all, c->pids + c->servers->servers, ret) == 0;
}

static void work_for(struct cell *c, unsigned round, uint64_t ns)
{
	if (c->pattern->figure == FIGURE_DEATH)
		death_turn(c, round, ns);
	else if (c->peer->turn)
		c->peer->turn(c, round, ns);
	else
		series_turn(c->series, round, ns);
	sleep_ns(REST_NS);
}

bool cell_turn(struct cell *c, unsigned round, uint64_t ns)
{
	uint64_t done = series_done(c->series);
	struct tcp_sent before, after;

	if (c->series->errors)
		return false;
	bool counts = read_frames(c, &before);
	uint64_t leader_ns = c->leader ? process_cpu_ns(c->leader) : 0;

	work_for(c, round, ns);
	c->leader_ns += c->leader ? process_cpu_ns(c->leader) - leader_ns : 0;
	if (counts && read_frames(c, &after) && after.identity == before.identity) {
		c->frames += after.segments - before.segments;
		c->operations += series_done(c->series) - done;
	}
	return !c->series->errors;
}

void cell_warm_up(struct cell *c, uint64_t ns)
{
	if (c->series->errors || c->pattern->figure == FIGURE_DEATH)
		return;
	work_for(c, 0, ns);
	c->series->round[0] = (struct round){ 0 };
}

struct series *cell_end(struct cell *c)
{
	if (c->peer->end)
		c->peer->end(c);
	group_stop(&c->series->group);
	return c->series;
}

static bool work_until(const struct peer *peer, const struct pattern *pattern, uint64_t done,
		       struct peer_status *status)
{
	struct cell c = { .peer = peer, .pattern = pattern, .programs = PEER_HOSTS };
	uint64_t give_up = now_ns() + PREPARE_TIMEOUT_NS;

	cell_begin(&c);
	while (cell_turn(&c, 0, PREPARE_TURN_NS) && series_done(c.series) < done)
		if (now_ns() > give_up)
			series_fail(c.series, "it grants too few locks to be measured");
	bool ok = !c.series->errors || peer_unavailable(status, PEER_FAILED, "%s", c.series->why);

	series_free(cell_end(&c));
	return ok;
}

bool cell_check(const struct peer *peer, struct peer_status *status)
{
	struct pattern writers = { .name = "check", .figure = FIGURE_TURNS, .keys = 1, .hold_ns = CHECK_HOLD_NS };
	struct pattern mixed = writers;

	mixed.shared_percent = 50;
	return work_until(peer, &writers, CHECK_HOLDERS, status) &&
	       (peer->lacks.shared || work_until(peer, &mixed, 2 * CHECK_HOLDERS, status));
}

bool cell_fill(const struct peer *peer, unsigned keys, struct peer_status *status)
{
	static const struct pattern fresh = { .figure = FIGURE_BATCHES };
	uint64_t pairs = (uint64_t)PEER_HOSTS * MIN(peer->keeps, keys);

	return !pairs || work_until(peer, &fresh, pairs, status);
}
