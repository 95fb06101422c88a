/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that each baseline yields samples whenever it is run, and stops on request. No test checks a speed. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/harness/floor.h"
#include "bench/harness/baseline.h"
#include "lib/base/base.h"

/* Runs a baseline's workers three times. Each run must yield samples, and no worker may fail. */
static void measures(struct group_plan plan)
{
	struct worker_group group;
	char why[WORKER_WHY] = "";
	uint64_t took;

	cr_assert_eq(group_start(&group, &plan), 0);
	for (unsigned turn = 0; turn < 3; turn++) {
		uint64_t seen = 0, done = 0;
		/* On a busy machine no worker may get to run in a short turn, so repeat until there is a sample. */
		for (unsigned again = 0; !seen && again < 100; again++) {
			cr_assert_eq(group_turn(&group, 20 * NS_PER_MS, &took), 0, "%s", plan.name);
			for (unsigned i = 0; i < plan.n; i++) {
				seen += group_worker(&group, i)->seen.n;
				done += group_worker(&group, i)->done;
			}
		}
		cr_assert(seen > 0 && done >= seen, "%s", plan.name);
		cr_assert(took >= 20 * NS_PER_MS);
	}
	cr_assert_eq(group_errors(&group, why), 0, "%s: %s", plan.name, why);
	group_stop(&group);
}

Test(baseline, tcp_measures)
{
	measures(baseline_tcp(PLACE_DEFAULT));
}
Test(baseline, tcp_measures_between_two_cores)
{
	measures(baseline_tcp(PLACE_TWO));
}
Test(baseline, the_floor_of_tcp_measures)
{
	measures(floor_tcp());
}
Test(baseline, the_floor_of_shared_memory_measures)
{
	measures(floor_memory());
}
Test(baseline, unix_measures)
{
	measures(baseline_unix(PLACE_DEFAULT));
}
Test(baseline, futex_measures)
{
	measures(baseline_futex(PLACE_DEFAULT));
}
Test(baseline, futex_measures_between_two_cores)
{
	measures(baseline_futex(PLACE_TWO));
}
Test(baseline, tcp_and_futex_measure_after_a_rest)
{
	static const uint64_t rest = NS_PER_MS;

	measures(baseline_rested(baseline_tcp(PLACE_DEFAULT), "tcp, rested", &rest));
	measures(baseline_rested(baseline_futex(PLACE_ONE), "futex, rested", &rest));
}

Test(baseline, a_batch_counts_each_and_is_seen_once)
{
	static struct worker w;

	baseline_record_batch(&w, 64, 16);
	cr_assert_eq(w.done, 16);
	cr_assert_eq(w.seen.n, 1);
	cr_assert_eq(w.seen.greatest, 4000);
}

Test(baseline, wake_measures)
{
	measures(baseline_wake());
}
Test(baseline, mutex_measures)
{
	measures(baseline_mutex());
}
Test(baseline, ticket_measures_two)
{
	measures(baseline_ticket(2));
}
Test(baseline, ticket_measures_many)
{
	measures(baseline_ticket(9));
}

Test(baseline, loads_measure)
{
	static const size_t sizes[] = { 0, 128, 1 << 20 };

	for (unsigned i = 0; i < ARRAY_LEN(sizes); i++)
		measures(baseline_loads(&sizes[i]));
}

Test(baseline, a_cycle_visits_every_place_once)
{
	enum { N = 1000 };
	static uint32_t next[N];
	static bool been[N];
	uint32_t at = 0;

	baseline_cycle(next, N, 1);
	for (unsigned i = 0; i < N; i++) {
		cr_assert(!been[at]);
		been[at] = true;
		at = next[at];
	}
	cr_assert_eq(at, 0);
}
