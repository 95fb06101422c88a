/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that a lease is not trusted if it has expired, is uncertain, or is of another incarnation. Near its end, the
 * exact clock decides. */
#include "shm/gate/lease_check.h"

#include <criterion/criterion.h>
#include <errno.h>

#include "lib/base/base.h"
#include "shm/sys.h"

#define S NS_PER_S
#define MARGIN (2 * S)

Test(lease_check, far_from_the_deadline_the_cheap_clocks_decide)
{
	cr_assert_eq(lease_judge(100 * S, 7 * S, MARGIN, 90 * S, 97 * S), LEASE_VALID);
	cr_assert_eq(lease_judge(100 * S, 7 * S, MARGIN, 98 * S, 105 * S), LEASE_VALID);
	cr_assert_eq(lease_judge(100 * S, 7 * S, MARGIN, 98 * S + 1, 105 * S + 1), LEASE_ASK_BOOT);
	cr_assert_eq(lease_judge(100 * S, 7 * S, MARGIN, 100 * S - 1, 107 * S - 1), LEASE_ASK_BOOT);
	cr_assert_eq(lease_judge(100 * S, 7 * S, MARGIN, 100 * S, 107 * S), LEASE_ENDED);
	cr_assert_eq(lease_judge(0, 0, MARGIN, 1, 1), LEASE_ENDED);
}

Test(lease_check, clocks_that_have_moved_apart_are_not_trusted)
{
	uint64_t gap = 7 * S;

	cr_assert_eq(lease_judge(100 * S, gap, MARGIN, 50 * S, 57 * S + LEASE_GAP_NS), LEASE_VALID);
	cr_assert_eq(lease_judge(100 * S, gap, MARGIN, 50 * S, 57 * S + LEASE_GAP_NS + 1), LEASE_ASK_BOOT);
	cr_assert_eq(lease_judge(100 * S, gap, MARGIN, 50 * S, 57 * S - LEASE_GAP_NS), LEASE_VALID);
	cr_assert_eq(lease_judge(100 * S, gap, MARGIN, 50 * S, 57 * S - LEASE_GAP_NS - 1), LEASE_ASK_BOOT);
	/* CLOCK_REALTIME may be behind CLOCK_MONOTONIC. */
	cr_assert_eq(lease_judge(100 * S, -(40 * S), MARGIN, 50 * S, 10 * S), LEASE_VALID);
}

Test(lease_check, the_margin_is_a_quarter_but_some_ticks_at_least)
{
	cr_assert_eq(lease_margin_ns(10 * S), 10 * S / 4);
	cr_assert_eq(lease_margin_ns(100 * NS_PER_MS), LEASE_TICKS_NS);
}

static struct tables renewed(uint64_t for_ns)
{
	struct tables t = { .incarnation = 5, .host_lease_ns = 4 * MARGIN };

	lease_publish(&t, sys_now_ns() + for_ns, sys_boot_ns() + for_ns,
		      lease_coarse_ns(CLOCK_REALTIME_COARSE) - lease_coarse_ns(CLOCK_MONOTONIC_COARSE));
	return t;
}

Test(lease_check, a_renewed_lease_stands_for_its_own_life_only)
{
	struct tables t = renewed(100 * S);

	cr_assert_eq(lease_check(&t, 5, MARGIN), 0);
	cr_assert_eq(lease_check(&t, 4, MARGIN), -ESTALE);
	t.deadline_ns = NEVER;
	cr_assert_eq(lease_check(&t, 5, MARGIN), 0);
	cr_assert_eq(lease_check(&t, 6, MARGIN), -ESTALE);
	t.deadline_ns = 0;
	cr_assert_eq(lease_check(&t, 5, MARGIN), -ENETUNREACH);
}

Test(lease_check, after_a_suspension_the_clock_that_counted_on_decides)
{
	struct tables t = renewed(100 * S);

	/* The host was suspended for 200 s, which CLOCK_MONOTONIC does not count. */
	t.clock_gap_ns -= 200 * S;
	t.deadline_boot_ns -= 200 * S;
	cr_assert_eq(lease_check(&t, 5, MARGIN), -ENETUNREACH);
	/* Simulate a wall clock that was set, without a suspension. */
	t = renewed(100 * S);
	t.clock_gap_ns -= 200 * S;
	cr_assert_eq(lease_check(&t, 5, MARGIN), 0);
}

Test(lease_check, near_the_deadline_the_exact_clock_decides)
{
	struct tables t = renewed(100 * S);

	t.deadline_boot_ns = sys_boot_ns() - 1;
	cr_assert_eq(lease_check(&t, 5, MARGIN), 0);
	cr_assert_eq(lease_check(&t, 5, 200 * S), -ENETUNREACH);
}

Test(lease_check, far_from_the_deadline_seconds_are_enough_and_what_hides_in_one_is_taken_off)
{
	uint64_t far = MARGIN + LEASE_SECOND_NS;

	cr_assert(lease_is_far(50 * S + far + 1, 7 * S, MARGIN, 50 * S, 57 * S));
	cr_assert_not(lease_is_far(50 * S + far, 7 * S, MARGIN, 50 * S, 57 * S));
	cr_assert(lease_is_far(900 * S, 7 * S, MARGIN, 50 * S, 56 * S + 1));
	cr_assert_not(lease_is_far(900 * S, 7 * S, MARGIN, 50 * S, 59 * S), "suspended");
	cr_assert_not(lease_is_far(900 * S, 7 * S, MARGIN, 50 * S, 55 * S), "the clock was set back");
	cr_assert_not(lease_is_far(0, 0, MARGIN, 1, 0));
}

/* lease_valid_by_second() must accept a second only if the lease, less its safety margin, outlasts all of it. */
Test(lease_check, a_glance_is_enough_until_a_second_that_was_published)
{
	struct tables t = { .incarnation = 5, .host_lease_ns = 4 * MARGIN };

	for (uint64_t end_ns = 0; end_ns < 900 * S; end_ns += 77 * S / 10) {
		lease_publish(&t, end_ns, end_ns, 7 * S);
		for (uint64_t second = 7; second < 1000; second++)
			cr_assert_eq(lease_valid_by_second(&t, 5, second),
				     second * S + LEASE_SECOND_NS - 7 * S + MARGIN < end_ns);
	}
	lease_publish(&t, NEVER, NEVER, 7 * S);
	cr_assert(lease_valid_by_second(&t, 5, 1ull << 40));
	cr_assert_not(lease_valid_by_second(&t, 4, 1));
}

Test(lease_check, the_cheapest_clock_alone_is_believed_only_in_a_second_in_which_all_agreed)
{
	struct tables t = renewed(100 * S);
	uint64_t agreed = 0, second;

	cr_assert_not(lease_valid_at_once(&t, 5, lease_second(), &agreed), "not asked yet");
	cr_assert_eq(lease_check_clocks(&t, 5, MARGIN, &agreed), 0);
	second = agreed;
	cr_assert_neq(second, 0);
	cr_assert(lease_valid_at_once(&t, 5, second, &agreed));
	cr_assert_not(lease_valid_at_once(&t, 5, second + 1, &agreed), "the next second");
	cr_assert_not(lease_valid_at_once(&t, 5, second - 1, &agreed), "set back");
	cr_assert_not(lease_valid_at_once(&t, 4, second, &agreed), "another life");
	lease_publish(&t, 0, 0, t.clock_gap_ns);
	cr_assert_not(lease_valid_at_once(&t, 5, second, &agreed), "ended");
}

Test(lease_check, clocks_that_do_not_agree_are_asked_each_time)
{
	struct tables t = renewed(100 * S);
	uint64_t agreed = 0;

	t.clock_gap_ns -= 200 * S; /* the wall clock was set; by the exact clock the lease is still valid */
	cr_assert_eq(lease_check_clocks(&t, 5, MARGIN, &agreed), 0);
	cr_assert_eq(agreed, 0);
	t.deadline_boot_ns = sys_boot_ns() - 1;
	cr_assert_eq(lease_check_clocks(&t, 5, MARGIN, &agreed), -ENETUNREACH);
	cr_assert_eq(agreed, 0);
}
