/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>
#include <math.h>
#include <unistd.h>

#include "bench/harness/series.h"
#include "lib/base/base.h"

static struct series s;

/* Simulates a stall that hits only the last round, which has 100 of the 500 samples. */
static void stall_in_one_round(void)
{
	for (unsigned r = 0; r < ROUNDS; r++)
		for (unsigned i = 0; i < 100; i++)
			histogram_add(&s.round[r].seen, r == ROUNDS - 1 ? 1000000 : 10);
}

Test(series, a_closed_loop_has_quantiles_of_each_round)
{
	stall_in_one_round();
	cr_assert_eq(series_quantile(&s, 0, 0.99), 10);
	cr_assert_eq(series_quantile(&s, ROUNDS - 1, 0.5), 1000000);
}

Test(series, an_open_loop_has_quantiles_of_all_rounds_so_that_no_median_drops_a_stall)
{
	s.group.plan.rate = 1000;
	stall_in_one_round();
	for (unsigned r = 0; r < ROUNDS; r++) {
		cr_assert_eq(series_quantile(&s, r, 0.5), 10);
		cr_assert_float_eq(series_quantile(&s, r, 0.9), 1e6, 1e6 * HISTOGRAM_ERROR);
	}
}

Test(series, who_saw_nothing_has_no_quantiles)
{
	cr_assert(isnan(series_quantile(&s, 0, 0.5)));
}

static void fail(struct worker *w, const void *with)
{
	worker_fail(w, "no agent");
	if (with)
		_exit(1);
}

static void fails_once(const void *with, uint64_t errors)
{
	struct group_plan plan = { .name = "fail", .n = 1, .turn = fail, .with = with };
	struct series *one = series_new(&plan);

	cr_assert_not(series_turn(one, 0, NS_PER_MS));
	cr_assert_not(series_turn(one, 0, NS_PER_MS), "who has failed works no more");
	cr_assert_eq(one->errors, errors);
	cr_assert_str_eq(one->why, "no agent");
	series_free(one);
}

Test(series, tells_why_a_worker_failed)
{
	fails_once(NULL, 1);
}
Test(series, tells_why_a_worker_failed_also_when_it_died_of_it)
{
	fails_once("dies", 2);
}
