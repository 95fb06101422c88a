/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peers: paxshm beside Redis, etcd, MPI and flock(2), as far as they are installed. For each work, all peers and the
 * floor take turns, so that the ratios between them are those of one run.
 */
#include <math.h>
#include <string.h>

#include "bench/harness/floor.h"
#include "bench/harness/progress.h"
#include "bench/harness/sync.h"
#include "bench/peers/cell.h"
#include "bench/peers/comparison.h"
#include "bench/peers/server.h"

#define TURN_S 0.1
#define REST_NS (5 * NS_PER_MS) /* after a turn: releases and replication that are under way must not hit the next */

enum { VOTERS, OBSERVERS, REDIS, REDIS_REPLICATED, REDIS_QUEUE, ETCD, MPI, FLOCK };

static const struct peer *const peers[PEERS] = {
	[VOTERS] = &peer_voters,
	[OBSERVERS] = &peer_observers,
	[REDIS] = &peer_redis,
	[REDIS_REPLICATED] = &peer_redis_replicated,
	[REDIS_QUEUE] = &peer_redis_queue,
	[ETCD] = &peer_etcd,
	[MPI] = &peer_mpi,
	[FLOCK] = &peer_flock,
};

static const char *const benches[WORKS] = { "peers-cold", "peers-programs", "peers-flight", "peers-hot" };

/* The comparisons that matter most. */
static const struct ratio {
	enum work work;
	unsigned ours, theirs;
	const char *metric;
} ratios[] = {
	{ WORK_COLD, VOTERS, REDIS, "cold, voter" },
	{ WORK_COLD, OBSERVERS, REDIS_REPLICATED, "cold, observer" },
	{ WORK_PROGRAMS, OBSERVERS, REDIS, "programs, observers" },
	{ WORK_FLIGHT, VOTERS, REDIS, "in flight, voters" },
	{ WORK_FLIGHT, OBSERVERS, REDIS, "in flight, observers" },
	{ WORK_HOT, OBSERVERS, MPI, "one key, observers" },
};

/* One work on all peers. */
struct column {
	enum work work;
	struct cell cell[PEERS]; /* without a series: not measured */
	struct series *floor;    /* NULL: this work has none */
};

/* ---- measuring ---- */

static void column_begin(struct column *col, const struct comparison *c)
{
	const unsigned programs[WORKS] = { 1, c->programs, PEER_HOSTS, PEER_HOSTS };
	struct crew_plan round_trip = floor_tcp();

	for (unsigned i = 0; i < PEERS; i++) {
		col->cell[i] = (struct cell){ .peer = peers[i], .work = col->work, .programs = programs[col->work] };
		if (c->status[i].state == PEER_READY && peer_does(peers[i], col->work))
			cell_begin(&col->cell[i]);
	}
	/* Requests that overlap can share a packet, so the other works have no floor. */
	if (col->work == WORK_COLD || col->work == WORK_HOT)
		col->floor = series_new(&round_trip);
}

static void column_turn(struct column *col, unsigned round, uint64_t ns)
{
	char what[64];

	for (unsigned i = 0; i < PEERS; i++) {
		if (!col->cell[i].series)
			continue;
		snprintf(what, sizeof(what), "round %u of %u, %s", round + 1, ROUNDS, peers[i]->name);
		progress(benches[col->work], what);
		cell_turn(&col->cell[i], round, ns);
		sleep_ns(REST_NS);
	}
	if (col->floor)
		series_turn(col->floor, round, ns);
}

static void column_measure(struct column *col, double seconds)
{
	unsigned turns = (unsigned)fmax(1, seconds / ROUNDS / TURN_S);
	uint64_t ns = (uint64_t)(seconds / ROUNDS / turns * (double)NS_PER_S);

	for (unsigned round = 0; round < ROUNDS; round++)
		for (unsigned turn = 0; turn < turns; turn++)
			column_turn(col, round, ns);
}

/* Ends the programs, and returns what each peer showed. The caller frees these series. */
static void column_end(struct column *col, struct series *ret[PEERS])
{
	for (unsigned i = 0; i < PEERS; i++)
		ret[i] = col->cell[i].series ? cell_end(&col->cell[i]) : NULL;
	series_free(col->floor);
}

/* ---- reporting ---- */

static double median_rate(const struct series *s)
{
	double rates[ROUNDS];

	for (unsigned round = 0; round < ROUNDS; round++)
		rates[round] = series_rate(s, round);
	return median(rates, ROUNDS);
}

static double figure_of(const struct series *s, enum work work)
{
	if (s->errors)
		return NAN;
	return work == WORK_COLD ? series_median(s, 0.5) / ps_in("us") : median_rate(s);
}

static void report_row(struct report *r, const char *bench, const char *metric, enum work work, const struct series *s,
		       const struct beside *beside)
{
	if (work == WORK_COLD)
		report_latency(r, bench, metric, "us", s, beside);
	else
		report_rate(r, bench, metric, s, beside);
}

static void column_report(struct column *col, struct comparison *c, struct report *r)
{
	struct beside floor = { .name = col->work == WORK_HOT ? "polling tcp, one way" : "polling tcp",
				.part = { col->floor } };

	/* A lock can change hosts with one message, which is half a round trip. */
	for (unsigned round = 0; col->work == WORK_HOT && round < ROUNDS; round++)
		col->floor->round[round].done *= 2;
	if (col->floor)
		c->floor[col->work] = figure_of(col->floor, col->work);
	for (unsigned i = 0; i < PEERS; i++) {
		if (!col->cell[i].series)
			continue;
		report_row(r, benches[col->work], peers[i]->name, col->work, col->cell[i].series, &floor);
		c->figure[i][col->work] = figure_of(col->cell[i].series, col->work);
	}
}

static void report_ratios(struct series *all[WORKS][PEERS], struct report *r)
{
	for (const struct ratio *ratio = ratios; ratio < ratios + ARRAY_LEN(ratios); ratio++) {
		const struct series *ours = all[ratio->work][ratio->ours];
		struct beside theirs = { .name = peers[ratio->theirs]->name,
					 .part = { all[ratio->work][ratio->theirs] } };

		if (ours && theirs.part[0])
			report_row(r, "peers-ratios", ratio->metric, ratio->work, ours, &theirs);
	}
}

/* ---- the case ---- */

static void start_peers(struct bench *b, struct comparison *c)
{
	for (unsigned i = 0; i < PEERS; i++) {
		struct peer_status *status = &c->status[i];

		progress("peers", peers[i]->name);
		peers[i]->start(b, status);
		if (status->state == PEER_READY)
			peer_prepare(peers[i], b->keys, status);
		peer_report_absence(b, "peers", peers[i], status);
	}
}

static void measure(struct bench *b, struct comparison *c)
{
	struct series *all[WORKS][PEERS];

	for (enum work work = 0; work < WORKS; work++) {
		struct column col = { .work = work };

		column_begin(&col, c);
		column_measure(&col, b->seconds);
		column_report(&col, c, &b->report);
		column_end(&col, all[work]);
	}
	report_ratios(all, &b->report);
	for (enum work work = 0; work < WORKS; work++)
		for (unsigned i = 0; i < PEERS; i++)
			series_free(all[work][i]);
}

static int run(struct bench *b)
{
	struct comparison c = { .peer = peers, .programs = b->processes };
	struct report *r = &b->report;

	if (servers_begin() < 0) {
		r->lost = true;
		return 0;
	}
	if (!r->told_header)
		strcpy(r->header.agents, PEER_AGENTS);
	start_peers(b, &c);
	measure(b, &c);
	for (unsigned i = 0; i < PEERS; i++)
		if (peers[i]->stop)
			peers[i]->stop();
	servers_end();

	comparison_print(&c, r);
	if (b->save && comparison_save(&c, &r->header, b->save) < 0)
		r->lost = true;
	if (b->plot && comparison_plot(&c, &r->header, b->plot) < 0)
		r->errors++;
	return 0;
}

const struct bench_case case_peers = { .name = "peers",
				       .what = "paxshm beside Redis, etcd, MPI and flock(2); not part of \"all\"",
				       .limit = "a polling round trip by TCP; the other lock services",
				       .needs = true,
				       .apart = true,
				       .run = run };
