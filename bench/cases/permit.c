/* SPDX-License-Identifier: Apache-2.0 */
/*
 * permit: time to get a permit of a semaphore, beside an exclusive lock that the cluster must grant. The process of the
 * case quorum measures both. It takes permits of new keys, and of one key whose list of holders grows.
 */
#include <stdio.h>

#include "bench/cases/quorum.h"
#include "bench/harness/case.h"

enum { EXCLUSIVE, NEW_KEYS, ONE_KEY, WAYS };

static void measure(struct bench *b, enum part part, const char *part_name)
{
	struct quorum_with with[WAYS];
	struct series *all[WAYS];
	char one_key[40];

	if (member_host(&b->cluster, part) < 0) {
		bench_left_out("permit", part_name, "no agent on this machine has that role");
		return;
	}
	snprintf(one_key, sizeof(one_key), "%s, one key", part_name);
	const char *const names[WAYS] = { "cold exclusive", part_name, one_key };

	for (unsigned way = 0; way < WAYS; way++) {
		with[way] = (struct quorum_with){ .cluster = &b->cluster,
						  .part = part,
						  .host = -1,
						  .limit = way == EXCLUSIVE ? 0 : PAXSHM_PERMITS_MAX,
						  .same_key = way == ONE_KEY };
		struct crew_plan plan = quorum_plan(names[way], &with[way]);

		all[way] = series_new(&plan);
	}
	series_measure(all, WAYS, b->seconds, "permit");
	struct beside exclusive = { .name = names[EXCLUSIVE], .part = { all[EXCLUSIVE] } };

	for (unsigned way = NEW_KEYS; way < WAYS; way++)
		report_latency(&b->report, "permit", names[way], "us", all[way], &exclusive);
	for (unsigned way = 0; way < WAYS; way++)
		series_free(all[way]);
}

static int run(struct bench *b)
{
	measure(b, PART_LEADER, "leader");
	measure(b, PART_VOTER, "voter");
	/* As in quorum, the observer runs only while it is measured. */
	int rc = b->voters ? bench_need(b, 1, "") : 0;

	if (rc == 0)
		measure(b, PART_OBSERVER, "observer");
	return rc;
}

const struct bench_case case_permit = { .name = "permit",
					.what = "get a permit of a semaphore, on leader, voter and observer",
					.limit = "an exclusive lock that the cluster must grant",
					.run = run };
