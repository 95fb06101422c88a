/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quorum: time to acquire a lock that the cluster must grant. The applied index of the host must rise with each
 * acquire, which proves that there was a round. Nothing is released while the clock runs: a few hundred locks are
 * acquired, then all are released and the hosts come to rest. In a long run evicting idle delegations is part of
 * what is measured.
 *
 * The floor is one polling round trip over TCP and one in shared memory. The same round trips between processes that
 * sleep are reported as rows of their own. With --pin the asked host has a core of its own; without it the scheduler
 * likes to put two processes that wake each other on one core, so the sleeping round trips are also measured between
 * two cores.
 */
#include <stdio.h>

#include "bench/cases/breakdown.h"
#include "bench/harness/case.h"
#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "bench/harness/member.h"
#include "bench/cases/quorum.h"
#include "bench/harness/sync.h"

#define LIMITS 6u
#define LIMITS_PINNED 4u

static const char *const part_names[] = {
	[PART_LEADER] = "leader", [PART_VOTER] = "voter", [PART_OBSERVER] = "observer"
};

static const char *const nobody[] = { [PART_LEADER] = "no agent on this machine leads",
				      [PART_VOTER] = "no other voter is on this machine",
				      [PART_OBSERVER] = "no observer is on this machine" };

/* Those parts that somebody plays, beside the limit. */
static void measure(struct bench *b, const enum part *parts, unsigned n_parts, bool tell_limits)
{
	struct crew_plan limits[LIMITS] = { floor_tcp(),
					    floor_memory(),
					    baseline_tcp(PLACE_AS_SAID),
					    baseline_futex(PLACE_ONE),
					    baseline_tcp(PLACE_TWO),
					    baseline_futex(PLACE_TWO) };
	const unsigned n_limits = crew_pins ? LIMITS_PINNED : LIMITS;
	struct series *all[LIMITS + 3];
	struct quorum_with with[3];
	unsigned n = 0;

	while (n < n_limits) {
		all[n] = series_new(&limits[n]);
		n++;
	}

	for (unsigned i = 0; i < n_parts; i++) {
		if (member_host(&b->cluster, parts[i]) < 0) {
			bench_left_out("quorum", part_names[parts[i]], nobody[parts[i]]);
			continue;
		}
		with[i] = (struct quorum_with){ .cluster = &b->cluster, .part = parts[i], .host = -1 };
		struct crew_plan plan = quorum_plan(part_names[parts[i]], &with[i]);
		plan.rate = b->rate;
		all[n++] = series_new(&plan);
	}
	series_measure(all, n, b->seconds, "quorum");
	struct beside one = { .name = "polling tcp + memory", .part = { all[0], all[1] } };
	for (unsigned i = n_limits; i < n; i++) {
		char metric[64];

		report_latency(&b->report, "quorum", all[i]->name, "us", all[i], &one);
		if (crew_pins)
			continue;
		struct beside two = { .name = "tcp + futex, two cores", .part = { all[4], all[5] } };
		snprintf(metric, sizeof(metric), "%s, two cores", all[i]->name);
		report_latency(&b->report, "quorum", metric, "us", all[i], &two);
	}
	for (unsigned i = 0; tell_limits && i < n_limits; i++)
		report_limit(&b->report, "us", all[i]);
	for (unsigned i = 0; i < n; i++)
		series_free(all[i]);
	for (unsigned i = 0; b->breakdown && i < n_parts; i++)
		if (member_host(&b->cluster, parts[i]) >= 0)
			breakdown(b, parts[i], part_names[parts[i]]);
}

static int run(struct bench *b)
{
	static const enum part parts[] = { PART_LEADER, PART_VOTER, PART_OBSERVER };

	if (!b->voters) {
		measure(b, parts, 3, true);
		return 0;
	}
	/* An observer is one more agent at work on this machine: it is there only when it is asked. */
	measure(b, parts, 2, true);
	int rc = bench_need(b, 1, "");
	if (rc == 0)
		measure(b, parts + 2, 1, false);
	return rc;
}

const struct bench_case case_quorum = {
	.name = "quorum",
	.what = "acquire a lock that the cluster must grant, on leader, voter and observer",
	.limit = "polling round trips by TCP and in shared memory",
	.paced = true,
	.run = run
};
