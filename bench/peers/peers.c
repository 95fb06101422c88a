/* SPDX-License-Identifier: Apache-2.0 */
/* peers: compares paxshm with Redis, etcd, MPI and flock(2), as far as they are installed. For each workload, these
 * services and a bare TCP round trip (the floor) are measured alternately, so that all ratios come from one run. */
#include "bench/peers/peers.h"

#include <math.h>
#include <string.h>

#include "bench/harness/floor.h"
#include "bench/harness/progress.h"
#include "bench/peers/cell.h"
#include "bench/peers/comparison.h"
#include "bench/peers/picture.h"
#include "bench/peers/server.h"
#include "bench/peers/wire.h"

#define TURN_S 0.1

/* The main comparisons of paxshm (`ours`) with another service (`theirs`) on one workload. */
static const struct ratio {
	unsigned work, ours, theirs;
	const char *metric;
} ratios[] = {
	{ WORK_AGAIN, OBSERVERS, RWLOCK, "again, observer" },
	{ WORK_SHARED, OBSERVERS, RWLOCK, "shared, observer" },
	{ WORK_RANKS, OBSERVERS, REDIS_QUEUE, "ranks, observers" },
	{ WORK_KEYS, OBSERVERS, REDIS, "keys, observers" },
	{ WORK_CATALOGUE, OBSERVERS, REDIS, "catalogue, observers" },
	{ WORK_COLD, VOTERS, REDIS, "cold, voter" },
	{ WORK_COLD, OBSERVERS, REDIS_REPLICATED, "cold, observer" },
	{ WORK_COLD, SINGLE, REDIS, "cold, one voter" },
	{ WORK_COLD, FIVE, OBSERVERS, "cold, five voters" },
	{ WORK_PROGRAMS, OBSERVERS, REDIS, "programs, observers" },
	{ WORK_FLIGHT, VOTERS, REDIS, "in flight, voters" },
	{ WORK_FLIGHT, OBSERVERS, REDIS, "in flight, observers" },
	{ WORK_HOT, OBSERVERS, MPI, "one key, observers" },
	{ WORK_HANDOFF, OBSERVERS, REDIS_QUEUE, "hand-off, observers" },
	{ WORK_HANDOFF, SINGLE, OBSERVERS, "hand-off, one voter" },
	{ WORK_MOVED, OBSERVERS, REDIS, "moved, observers" },
	{ WORK_MOVED, SINGLE, REDIS, "moved, one voter" },
};

/* The measurements of one workload on all lock services, in one placement (placement.h). */
struct column {
	enum placement placement;
	unsigned work;
	struct cell cell[PEERS]; /* a cell without a series is not measured */
	struct series *floor;    /* a bare round trip as lower bound, or NULL */
};

/* The rows of ratios are kept here until all workloads of a placement are done. */
struct ratio_rows {
	struct row row[ARRAY_LEN(ratios)];
	unsigned n;
};

/* ---- what the command line has chosen ---- */

const char *peers_work_name(unsigned i)
{
	return i < WORKS ? works[i].pattern.name : NULL;
}

const char *peers_placement_name(unsigned i)
{
	return i < PLACEMENTS ? placement_names[i] : NULL;
}

const char *peers_peer_name(unsigned i)
{
	return i < PEERS ? peers[i]->id : NULL;
}

static bool admits(unsigned chosen, unsigned i)
{
	return !chosen || chosen & 1u << i;
}

static bool uses_peer(const struct bench *b, unsigned peer)
{
	return b->chosen.peers ? admits(b->chosen.peers, peer) : !peers[peer]->on_request;
}

static bool uses_agents(const struct bench *b)
{
	for (unsigned peer = 0; peer < PEERS; peer++)
		if (comparison_is_paxshm(peer) && uses_peer(b, peer))
			return true;
	return false;
}

/* Returns whether to run this workload in this placement. Naming both in options also selects a non-default pair. */
static bool is_chosen(const struct bench *b, enum placement placement, unsigned work)
{
	return admits(b->chosen.works, work) && admits(b->chosen.placements, placement) &&
	       ((b->chosen.works && b->chosen.placements) || admits(works[work].placements, placement));
}

static bool uses_placement(const struct bench *b, enum placement placement)
{
	for (unsigned work = 0; work < WORKS; work++)
		if (is_chosen(b, placement, work))
			return true;
	return false;
}

/* ---- measuring ---- */

/* Prints the reasons if no service can run this workload, because no table will then show them. */
static void explain_if_empty(const struct column *col, const struct comparison *c)
{
	const struct work *work = &works[col->work];
	const char *why = "no peer is ready";

	for (unsigned i = 0; i < PEERS; i++) {
		if (col->cell[i].series)
			return;
		if (c->status[i].state == PEER_READY)
			why = "none of these peers can do it: choose others with --peer";
	}
	bench_skipped("peers", work->pattern.name, why);
}

static void column_begin(struct column *col, const struct comparison *c, unsigned processes)
{
	const struct work *work = &works[col->work];
	struct group_plan round_trip = floor_tcp();
	bool only_cold = !work->pattern.keys && col->work != WORK_MOVED;

	for (unsigned i = 0; i < PEERS; i++) {
		if (c->status[i].state != PEER_READY || work_obstacle(work, peers[i]))
			continue;
		col->cell[i] = (struct cell){ .peer = peers[i],
					      .pattern = &work->pattern,
					      .programs = work->programs ? work->programs : processes,
					      .servers = work->frames ? &c->status[i] : NULL,
					      .leader = only_cold ? c->status[i].leader : 0 };
		progress(work->pattern.name, peers[i]->name);
		cell_begin(&col->cell[i]);
	}
	explain_if_empty(col, c);
	/* A round trip is a lower bound only for these two workloads. Others batch their requests, or send none. */
	if (col->placement == PLACEMENT_FREE && (col->work == WORK_COLD || col->work == WORK_HOT))
		col->floor = series_new(&round_trip);
}

static void column_turn(struct column *col, unsigned round, uint64_t ns)
{
	char what[64];

	for (unsigned i = 0; i < PEERS; i++) {
		if (!col->cell[i].series)
			continue;
		snprintf(what, sizeof(what), "round %u of %u, %s", round + 1, ROUNDS, peers[i]->name);
		progress(comparison_bench(col->placement, works[col->work].pattern.name).is, what);
		cell_turn(&col->cell[i], round, ns);
	}
	if (col->floor)
		series_turn(col->floor, round, ns);
}

static void column_measure(struct column *col, double seconds)
{
	unsigned turns = (unsigned)fmax(1, round(seconds / ROUNDS / TURN_S));
	uint64_t ns = (uint64_t)(seconds / ROUNDS / turns * (double)NS_PER_S);

	for (unsigned i = 0; i < PEERS; i++)
		if (col->cell[i].series)
			cell_warm_up(&col->cell[i], ns);
	for (unsigned round = 0; round < ROUNDS; round++)
		for (unsigned turn = 0; turn < turns; turn++)
			column_turn(col, round, ns);
}

static void column_end(struct column *col)
{
	for (unsigned i = 0; i < PEERS; i++)
		if (col->cell[i].series)
			series_free(cell_end(&col->cell[i]));
	series_free(col->floor);
}

/* ---- reporting ---- */

static struct row row_of(const struct column *col, const char *table, const char *metric, unsigned peer,
			 const struct baseline *baseline)
{
	struct text bench = comparison_bench(col->placement, table);
	const char *unit = works[col->work].unit;
	const struct series *s = col->cell[peer].series;

	return unit ? row_latency(bench.is, metric, unit, s, baseline) : row_rate(bench.is, metric, s, baseline);
}

static void report_figures(struct column *col, struct report *r)
{
	struct baseline floor = { .name = col->work == WORK_HOT ? "polling tcp, one way" : "polling tcp",
				  .part = { col->floor } };

	/* Double the lower bound's rate: a lock can change hosts with one message, which is half a round trip. */
	for (unsigned round = 0; col->floor && col->work == WORK_HOT && round < ROUNDS; round++)
		col->floor->round[round].done *= 2;
	for (unsigned i = 0; i < PEERS; i++) {
		if (!col->cell[i].series)
			continue;
		struct row row = row_of(col, works[col->work].pattern.name, peers[i]->name, i, &floor);

		report_add(r, &row);
	}
}

static void report_costs(const struct column *col, struct report *r)
{
	struct text frames = comparison_detail(col->placement, col->work, DETAIL_FRAMES);
	struct text leader = comparison_detail(col->placement, col->work, DETAIL_LEADER);

	for (const struct cell *c = col->cell; c < col->cell + PEERS; c++) {
		uint64_t pairs = c->series && !c->series->errors ? series_done(c->series) : 0;

		if (pairs && c->frames && c->operations)
			report_value(r, frames.is, c->peer->name, "frames", (double)c->frames / (double)c->operations,
				     c->operations, NULL, NAN);
		if (pairs && c->leader_ns)
			report_value(r, leader.is, c->peer->name, "us", (double)c->leader_ns / 1e3 / (double)pairs,
				     pairs, NULL, NAN);
	}
}

/* Reports acquires a second and the longest wait. These show an unfair lock's speed and its starvation, which the main
 * figure, changes of holder a second, hides. */
static void report_pairs_and_waits(const struct column *col, struct report *r)
{
	for (const struct cell *c = col->cell; c < col->cell + PEERS; c++) {
		double rate[ROUNDS];

		if (!c->series || c->series->errors || c->pattern->figure != FIGURE_TURNS)
			continue;
		for (unsigned i = 0; i < ROUNDS; i++)
			rate[i] =
				(double)c->series->round[i].seen.n * (double)NS_PER_S / (double)c->series->round[i].ns;
		report_value(r, comparison_detail(col->placement, col->work, DETAIL_PAIRS).is, c->peer->name, "1/s",
			     median(rate, ROUNDS), ROUNDS, NULL, NAN);
		report_value(r, comparison_detail(col->placement, col->work, DETAIL_WAIT).is, c->peer->name, "ms",
			     series_median(c->series, 1) / ps_in("ms"), ROUNDS, NULL, NAN);
	}
}

static void keep_ratios(const struct column *col, struct ratio_rows *rows)
{
	for (const struct ratio *ratio = ratios; ratio < ratios + ARRAY_LEN(ratios); ratio++) {
		struct baseline theirs = { .name = peers[ratio->theirs]->name,
					   .part = { col->cell[ratio->theirs].series } };

		if (ratio->work == col->work && col->cell[ratio->ours].series && theirs.part[0])
			rows->row[rows->n++] = row_of(col, COMPARISON_RATIOS, ratio->metric, ratio->ours, &theirs);
	}
}

/* ---- the case ---- */

static void open_wire(const struct bench *b, struct comparison *c)
{
	if (!uses_placement(b, PLACEMENT_WIRE))
		return;
	if (worker_cores() < 2)
		strcpy(c->no_wire, "it needs two cores");
	else if (wire_open(c->no_wire))
		c->no_wire[0] = '\0';
	if (c->no_wire[0])
		bench_skipped("peers", "wire", c->no_wire);
}

static void start_peers(struct bench *b, struct comparison *c)
{
	for (unsigned i = 0; i < PEERS; i++) {
		struct peer_status *status = &c->status[i];

		if (!uses_peer(b, i)) {
			status->state = PEER_NOT_CHOSEN;
			continue;
		}
		progress("peers", peers[i]->name);
		peers[i]->start(b, status);
		bench_note_links(b, status->links);
		if (status->state == PEER_READY && cell_check(peers[i], status))
			cell_fill(peers[i], b->keys, status);
		peer_report_absence(b, "peers", peers[i], status);
	}
}

static void measure_placement(struct bench *b, const struct comparison *c, enum placement placement)
{
	struct ratio_rows rows = { .n = 0 };

	if (placement_begin(placement, b->delay_ns) < 0) {
		report_failure(&b->report, "peers", placement_names[placement], "us", "the placement cannot be set up");
		return;
	}
	for (unsigned i = 0; i < PEERS; i++)
		if (c->status[i].state == PEER_READY)
			placement_put_servers(&c->status[i]);
	for (unsigned work = 0; work < WORKS; work++) {
		struct column col = { .placement = placement, .work = work };

		if (!is_chosen(b, placement, work))
			continue;
		column_begin(&col, c, b->processes);
		column_measure(&col, b->seconds);
		report_figures(&col, &b->report);
		report_costs(&col, &b->report);
		report_pairs_and_waits(&col, &b->report);
		keep_ratios(&col, &rows);
		column_end(&col);
	}
	placement_end();
	for (unsigned i = 0; i < rows.n; i++)
		report_add(&b->report, &rows.row[i]);
}

static int run(struct bench *b)
{
	struct report *r = &b->report;
	struct comparison c = { .report = r, .delay_ns = b->delay_ns };

	open_wire(b, &c);
	if (servers_begin() < 0) {
		r->lost = true;
		return 0;
	}
	if (!r->has_header) {
		strcpy(r->header.agents, uses_agents(b) ? PEER_AGENTS : "none");
		snprintf(r->header.keys, sizeof(r->header.keys), "paths of %zu bytes", PEER_KEY);
	}
	start_peers(b, &c);
	for (enum placement placement = 0; placement < PLACEMENTS; placement++)
		if (uses_placement(b, placement) && !(placement == PLACEMENT_WIRE && c.no_wire[0]))
			measure_placement(b, &c, placement);
	for (unsigned i = 0; i < PEERS; i++)
		if (peers[i]->stop)
			peers[i]->stop();
	servers_end();

	comparison_print(&c, r);
	if (b->save && comparison_save(&c, b->save) < 0)
		r->lost = true;
	if (b->plot && picture_draw(&c, b->plot) < 0)
		r->errors++;
	return 0;
}

const struct bench_case case_peers = { .name = "peers",
				       .what = "paxshm beside Redis, etcd, MPI and flock(2); not part of \"all\"",
				       .limit = "a polling round trip by TCP; the other lock services",
				       .needs = true,
				       .apart = true,
				       .last = true,
				       .run = run };
