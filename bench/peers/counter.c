/* SPDX-License-Identifier: Apache-2.0 */
/*
 * counter: how many numbers per second many programs draw from one counter, on three voters and on three observers.
 * The baseline is Redis with INCR and one acknowledged replica: there, too, two of three servers have a number before a
 * program gets it.
 */
#include <string.h>

#include "bench/harness/progress.h"
#include "bench/peers/drawing.h"
#include "bench/peers/placement.h"
#include "bench/peers/server.h"
#include "lib/base/base.h"

#define RATE_MAX 1e7 /* the most numbers a second for which the bitmap of used numbers has room */
#define SPARE_S 10   /* extra seconds of room in that bitmap, because runs last longer than planned */

enum { VOTERS, OBSERVERS, REDIS, COUNTERS };

static const struct peer *const peers[COUNTERS] = { &peer_voters, &peer_observers, &peer_redis_replicated };

/* Measures the counter of each service i for which ready[i] is set. */
static void measure(struct bench *b, const bool ready[COUNTERS])
{
	struct series *of[COUNTERS] = { NULL }, *all[COUNTERS];
	struct drawing drawings[COUNTERS];
	unsigned n = 0;

	for (unsigned i = 0; i < COUNTERS; i++) {
		drawings[i] = (struct drawing){ peers[i], b->processes, (int64_t)((b->seconds + SPARE_S) * RATE_MAX) };
		if (ready[i])
			all[n++] = of[i] = drawing_series(&drawings[i]);
	}
	series_measure(all, n, b->seconds, "counter");
	struct baseline redis = { .name = peers[REDIS]->name, .part = { of[REDIS] } };

	for (unsigned i = 0; i < REDIS; i++)
		if (of[i])
			report_rate(&b->report, "counter", peers[i]->name, of[i], &redis);
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
}

static int run(struct bench *b)
{
	bool ready[COUNTERS];

	if (servers_begin() < 0) {
		b->report.lost = true;
		return 0;
	}
	if (!b->report.has_header)
		strcpy(b->report.header.agents, PEER_AGENTS);
	for (unsigned i = 0; i < COUNTERS; i++) {
		struct peer_status status = { 0 };

		progress("counter", peers[i]->name);
		peers[i]->start(b, &status);
		bench_note_links(b, status.links);
		peer_report_absence(b, "counter", peers[i], &status);
		ready[i] = status.state == PEER_READY;
		placement_put_servers(&status);
	}
	measure(b, ready);
	for (unsigned i = 0; i < COUNTERS; i++)
		if (peers[i]->stop)
			peers[i]->stop();
	servers_end();
	return 0;
}

const struct bench_case case_counter = { .name = "counter",
					 .what = "many processes increment one counter; not part of \"all\"",
					 .limit = "Redis with INCR and one acknowledged replica",
					 .needs = true,
					 .apart = true,
					 .run = run };
