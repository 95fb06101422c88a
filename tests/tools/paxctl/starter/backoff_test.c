/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "lib/base/base.h"
#include "tools/paxctl/starter/backoff.h"

Test(backoff, a_lost_host_is_no_failure_of_the_program)
{
	cr_expect_eq(backoff_forgive(3, 59999), 3);
	cr_expect_eq(backoff_forgive(3, 60000), 2);
	cr_expect_eq(backoff_forgive(255, 7 * 60000ull), 0);
}

Test(backoff, the_first_failure_costs_a_second_and_each_further_one_twice_as_much)
{
	static const uint64_t seconds[] = { 0, 1, 2, 4, 8, 16, 32, 60, 60 };

	for (unsigned i = 0; i < ARRAY_LEN(seconds); i++)
		cr_assert_eq(backoff_ms(i), 1000 * seconds[i]);
	cr_assert_eq(backoff_ms(255), 60000);
}

Test(backoff, a_long_run_resets_the_delay)
{
	cr_assert_eq(backoff_count(0, 59999), 1);
	cr_assert_eq(backoff_count(255, 0), 255, "it stays in a byte");
	cr_assert_eq(backoff_count(0, 60000), 0);
	cr_assert_eq(backoff_count(5, 60000), 4);
	cr_assert_eq(backoff_count(255, 420000), 0, "seven minutes are enough, whatever was before");
}

/* Returns the largest possible number of starts within `left_ms`, if each program dies at once or after a minute. */
static unsigned most_starts(unsigned failures, int64_t left_ms)
{
	if (left_ms <= 0)
		return 0;
	unsigned most = 0;
	for (int64_t lived_ms = 0; lived_ms <= 60000; lived_ms += 60000) {
		unsigned now = backoff_count(failures, (uint64_t)lived_ms);
		unsigned starts = 1 + most_starts(now, left_ms - lived_ms - (int64_t)backoff_ms(now));
		most = MAX(most, starts);
	}
	return most;
}

Test(backoff, there_are_at_most_thirty_starts_in_ten_minutes)
{
	for (unsigned failures = 0; failures < 9; failures++)
		cr_assert_leq(most_starts(failures, 600000), 30);
	cr_assert_gt(most_starts(0, 600000), 10, "and it is tried again and again");
}
