/* SPDX-License-Identifier: Apache-2.0 */
/* sealed: measures the cost of encryption. The same acquires alternate between two clusters: one with encrypted links,
 * as paxcluster makes them, and one with plain links. */
#include <stdio.h>

#include "lib/base/base.h"
#include "bench/harness/case.h"
#include "bench/cases/quorum.h"
#include "bench/cases/throughput.h"

static void measure_acquire(struct bench *b, const struct bench_cluster *plain, enum role role, const char *name)
{
	const struct quorum_with with[] = { { .cluster = &b->cluster, .role = role, .host = -1 },
					    { .cluster = plain, .role = role, .host = -1 } };
	struct group_plan sealed = quorum_plan(name, &with[0]), other = quorum_plan("plain links", &with[1]);
	struct series *all[] = { series_new(&sealed), series_new(&other) };
	struct baseline baseline = { .name = "plain links", .part = { all[1] } };

	series_measure(all, ARRAY_LEN(all), b->seconds, "sealed");
	report_latency(&b->report, "sealed", name, "us", all[0], &baseline);
	series_free(all[0]);
	series_free(all[1]);
}

static void measure_throughput(struct bench *b, const struct bench_cluster *plain)
{
	const struct crowd crowds[] = { { .cluster = &b->cluster, .keys = KEYS_FRESH },
					{ .cluster = plain, .keys = KEYS_FRESH } };
	struct series *all[] = { crowd_series(b, &crowds[0], "throughput"),
				 crowd_series(b, &crowds[1], "plain links") };
	struct baseline baseline = { .name = "plain links", .part = { all[1] } };

	series_measure(all, ARRAY_LEN(all), b->seconds, "sealed");
	report_rate(&b->report, "sealed", "throughput", all[0], &baseline);
	series_free(all[0]);
	series_free(all[1]);
}

static int run(struct bench *b)
{
	struct bench_cluster plain = { .hold = -1 };
	char settings[64];

	if (b->voters < 3) {
		bench_skipped("sealed", "all of it",
			      "it needs agents of its own, with links between them (--cluster 3)");
		return 0;
	}
	snprintf(settings, sizeof(settings), "key=none%s%s", b->loop ? " loop=" : "", b->loop ? b->loop : "");
	int rc = bench_cluster_start(&plain, b->voters, 0, settings, false);
	if (rc < 0)
		return rc;
	measure_acquire(b, &plain, ROLE_LEADER, "acquire, leader");
	measure_acquire(b, &plain, ROLE_VOTER, "acquire, voter");
	measure_throughput(b, &plain);
	bench_cluster_stop(&plain);
	return 0;
}

const struct bench_case case_sealed = { .name = "sealed",
					.what = "what encrypted links cost: acquire as in quorum, and throughput",
					.limit = "the same in a cluster with plain links",
					.run = run };
