/* SPDX-License-Identifier: Apache-2.0 */
/* permit: compares the time to get a semaphore's permit with that of an exclusive lock that the cluster must grant. It
 * runs the worker of quorum.h, once with new keys, and once with one key whose list of holders grows. */
#include <stdio.h>

#include "bench/cases/quorum.h"
#include "bench/harness/case.h"

enum { EXCLUSIVE, NEW_KEYS, ONE_KEY, WAYS };

static void measure(struct bench *b, enum role role, const char *role_name)
{
	struct quorum_with with[WAYS];
	struct series *all[WAYS];
	char one_key[40];

	if (client_host(&b->cluster, role) < 0) {
		bench_skipped("permit", role_name, "no agent on this machine has that role");
		return;
	}
	snprintf(one_key, sizeof(one_key), "%s, one key", role_name);
	const char *const names[WAYS] = { "cold exclusive", role_name, one_key };

	for (unsigned way = 0; way < WAYS; way++) {
		with[way] = (struct quorum_with){ .cluster = &b->cluster,
						  .role = role,
						  .host = -1,
						  .limit = way == EXCLUSIVE ? 0 : PAXSHM_PERMITS_MAX,
						  .same_key = way == ONE_KEY };
		struct group_plan plan = quorum_plan(names[way], &with[way]);

		all[way] = series_new(&plan);
	}
	series_measure(all, WAYS, b->seconds, "permit");
	struct baseline exclusive = { .name = names[EXCLUSIVE], .part = { all[EXCLUSIVE] } };

	for (unsigned way = NEW_KEYS; way < WAYS; way++)
		report_latency(&b->report, "permit", names[way], "us", all[way], &exclusive);
	for (unsigned way = 0; way < WAYS; way++)
		series_free(all[way]);
}

static int run(struct bench *b)
{
	measure(b, ROLE_LEADER, "leader");
	measure(b, ROLE_VOTER, "voter");
	/* Start an observer only now, because it would add load to the measurements above. */
	int rc = b->voters ? bench_need(b, 1, "") : 0;

	if (rc == 0)
		measure(b, ROLE_OBSERVER, "observer");
	return rc;
}

const struct bench_case case_permit = { .name = "permit",
					.what = "get a permit of a semaphore, on leader, voter and observer",
					.limit = "an exclusive lock that the cluster must grant",
					.run = run };
