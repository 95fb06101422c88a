/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/supervise/suspension.h"

#include <criterion/criterion.h>

TestSuite(suspension, .timeout = 30);

#define LEASE_MS 7600u

static struct suspension p;
static uint64_t now_ms = 1000;

/* Simulates the guard's next check, which comes `late_ms` after its planned time. */
static void look(uint64_t late_ms, uint64_t end_ms, bool waits)
{
	now_ms = (p.look_ms ? suspension_plan(&p, end_ms > now_ms ? end_ms : UINT64_MAX) : now_ms) + late_ms;
	suspension_look(&p, now_ms, end_ms, waits);
}

Test(suspension, a_lease_that_runs_out_without_one_is_not_excused)
{
	uint64_t end_ms = now_ms + LEASE_MS;

	while (now_ms + 2000 < end_ms) {
		look(SUSPENSION_LATE_MS, end_ms, false);
		cr_assert_not(suspension_excuses(&p));
	}
}

Test(suspension, one_that_ends_long_before_the_deadline_excuses_it)
{
	uint64_t end_ms = now_ms + LEASE_MS;

	look(0, end_ms, false);
	look(3000, end_ms, false);
	look(0, end_ms + 1000, false); /* a late renewal, which was requested before the pause */
	cr_assert(suspension_excuses(&p));
	look(0, now_ms + LEASE_MS, false);
	cr_assert_not(suspension_excuses(&p), "a renewal after the pause ends the excuse");
}

Test(suspension, a_deadline_that_has_passed_unseen_is_excused)
{
	look(0, now_ms + LEASE_MS, false);
	look(0, now_ms - 1, false);
	cr_assert(suspension_excuses(&p));
}

Test(suspension, the_wait_for_a_lease_is_limited_and_begins_anew_after_each)
{
	uint64_t end_ms = now_ms + LEASE_MS;

	look(0, end_ms, false);
	for (unsigned pauses = 0; pauses < 2; pauses++) {
		look(3600000, end_ms, true);
		for (uint64_t begin_ms = now_ms; now_ms < begin_ms + SUSPENSION_PATIENCE_MS; look(0, end_ms, true))
			cr_assert_not(suspension_patience_is_over(&p));
		cr_assert(suspension_patience_is_over(&p));
	}
}

Test(suspension, the_total_wait_leaves_a_pause_out_and_goes_on_after_it)
{
	look(0, 0, false);
	for (unsigned i = 0; i < 100; i++)
		look(0, 0, true);
	cr_assert_eq(p.total_ms, 100 * SUSPENSION_LOOK_MS);
	look(3600000, 0, true);
	cr_assert_eq(p.total_ms, 101 * SUSPENSION_LOOK_MS + SUSPENSION_LATE_MS);
	look(0, 0, false);
	cr_assert_eq(p.total_ms, 101 * SUSPENSION_LOOK_MS + SUSPENSION_LATE_MS, "a stopped job does not wait");
}

Test(suspension, without_a_deadline_no_look_is_added)
{
	suspension_look(&p, now_ms, UINT64_MAX, false);
	cr_assert_eq(suspension_plan(&p, UINT64_MAX), UINT64_MAX);
	cr_assert_not(suspension_has_occurred(&p, now_ms + 3600000));
}
