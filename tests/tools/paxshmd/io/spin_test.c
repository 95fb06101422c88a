/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "tools/paxshmd/io/spin.h"

#define US 1000ull

static struct spin with_credit(void)
{
	struct spin s = { .able = true };

	spin_event(&s, 10 * US); /* the event came so soon that polling would have found it */
	return s;
}

Test(spin, looks_only_after_work_and_only_for_a_while)
{
	struct spin s = with_credit();

	cr_assert(!spin_polls(&s, 1000 * US, 0), "nothing was done for anybody");
	s = with_credit();
	spin_worked(&s, 1000 * US);
	cr_assert(spin_polls(&s, 1001 * US, 0));
	cr_assert(!spin_polls(&s, 1000 * US + SPIN_NS, 0));
}

Test(spin, never_looks_on_one_core)
{
	struct spin s = with_credit();

	s.able = false;
	spin_worked(&s, 0);
	cr_assert(!spin_polls(&s, US, 0));
}

Test(spin, looks_in_vain_until_its_credit_is_gone)
{
	struct spin s = with_credit();

	spin_event(&s, 10 * US);
	for (int i = 0; i < 2; i++) {
		spin_worked(&s, 0);
		cr_assert(spin_polls(&s, US, 0), "time %d", i);
		cr_assert(!spin_polls(&s, SPIN_NS, 0));
	}
	spin_worked(&s, 0);
	cr_assert(!spin_polls(&s, US, 0), "it did not pay");
	spin_event(&s, 2 * SPIN_NS);
	spin_worked(&s, 0);
	cr_assert(!spin_polls(&s, US, 0), "what comes late is slept for");
	spin_event(&s, SPIN_NS / 2);
	spin_worked(&s, 0);
	cr_assert(spin_polls(&s, US, 0), "what comes soon is looked for again");
}

Test(spin, credit_has_an_end)
{
	struct spin s = { .able = true };

	for (unsigned i = 0; i < 1000; i++)
		spin_event(&s, 0);
	cr_assert_eq(s.credit, SPIN_CREDIT_MAX);
}

Test(spin, rests_longer_and_longer_while_somebody_else_needs_the_core)
{
	struct spin s = with_credit();
	uint64_t now = 0, last = 0;

	for (int i = 0; i < 20; i++) {
		spin_event(&s, 10 * US);
		spin_worked(&s, now);
		cr_assert(spin_polls(&s, now, 0));
		spin_yielded(&s, now, now + SPIN_AWAY_NS);
		spin_worked(&s, now + SPIN_AWAY_NS);
		cr_assert(!spin_polls(&s, now + SPIN_AWAY_NS, 0));
		cr_assert_geq(s.rest_ns, last);
		last = s.rest_ns;
		now = s.rest_until_ns;
	}
	cr_assert_eq(last, SPIN_REST_MAX_NS);
}

/* When another process takes the core, the agent stops busy-polling for a time proportional to that interruption. */
Test(spin, rests_in_proportion)
{
	struct spin s = with_credit();

	spin_worked(&s, 0);
	cr_assert(spin_polls(&s, 0, 0));
	spin_yielded(&s, 0, SPIN_AWAY_NS);
	cr_assert_eq(s.rest_until_ns, (1 + SPIN_REST_TIMES) * SPIN_AWAY_NS);
	spin_worked(&s, s.rest_until_ns);
	cr_assert(spin_polls(&s, s.rest_until_ns, 0));
}

Test(spin, a_process_that_was_woken_on_this_core_gets_the_core)
{
	struct spin s = with_credit();

	spin_worked(&s, 0);
	spin_woke_program(&s, 7);
	cr_assert(!spin_polls(&s, US, 7));
	cr_assert(spin_polls(&s, 2 * US, 7), "once");
	spin_woke_program(&s, 7);
	cr_assert(spin_polls(&s, 3 * US, 8), "it has had it: it asks for more");
}

/* Busy programs leave many short gaps between their requests. Such a gap must not count as quiet. */
Test(spin, it_is_quiet_only_when_programs_have_wanted_nothing_for_a_while)
{
	struct spin s = with_credit();

	cr_assert(spin_is_quiet(&s, SPIN_QUIET_NS));
	spin_worked(&s, SPIN_QUIET_NS);
	cr_assert_not(spin_is_quiet(&s, 2 * SPIN_QUIET_NS));
	cr_assert(spin_is_quiet(&s, 2 * SPIN_QUIET_NS + SPIN_NS));
}

Test(spin, a_core_that_comes_back_at_once_costs_nothing)
{
	struct spin s = with_credit();

	spin_worked(&s, 0);
	cr_assert(spin_polls(&s, US, 0));
	spin_yielded(&s, US, US + SPIN_AWAY_NS - 1);
	cr_assert(spin_polls(&s, 2 * US, 0));
}

static unsigned times_aside;
static uint64_t waited_ns;

static uint64_t step_aside(void)
{
	times_aside++;
	return waited_ns;
}

Test(spin, steps_aside_before_it_looks_and_not_before_it_sleeps)
{
	struct spin s = with_credit();

	s.step_aside = step_aside;
	spin_worked(&s, 0);
	cr_assert(spin_polls(&s, US, 0));
	cr_assert_eq(times_aside, 1);
	cr_assert(!spin_polls(&s, SPIN_NS, 0));
	cr_assert_eq(times_aside, 1);
}

Test(spin, rests_when_others_needed_the_core_the_last_time)
{
	struct spin s = with_credit();

	s.step_aside = step_aside;
	waited_ns = 1000 * US;
	spin_worked(&s, 0);
	cr_assert(!spin_polls(&s, US, 0));
	waited_ns = 0;
	spin_worked(&s, 2000 * US);
	cr_assert(!spin_polls(&s, 2001 * US, 0), "it rests");
	cr_assert_eq(times_aside, 1);
	spin_worked(&s, 1000 * US * (SPIN_REST_TIMES + 2));
	cr_assert(spin_polls(&s, 1000 * US * (SPIN_REST_TIMES + 2), 0));
}
