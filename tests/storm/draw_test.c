/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the checker of counters (draw.h): it accepts a correct list of calls, and finds each planted violation. */
#include <criterion/criterion.h>
#include <errno.h>

#include "tests/storm/draw.h"

TestSuite(draw, .timeout = 30);

static struct draw draws[32];
static size_t n;

/* Appends a counter call that got the `nth` number of an era, and ran entirely within that era. */
static struct draw *drawn(uint32_t era, int64_t nth, uint64_t called_ns, uint64_t returned_ns)
{
	draws[n] = (struct draw){ .number = draw_first(era) + nth,
				  .by = 1,
				  .called_ns = called_ns,
				  .returned_ns = returned_ns,
				  .era_before = era,
				  .era_after = era };
	return &draws[n++];
}

static struct draw *missing(uint32_t era, uint64_t called_ns, uint64_t returned_ns)
{
	struct draw *d = drawn(era, 0, called_ns, returned_ns);

	d->rc = -ENODATA;
	return d;
}

/* Appends correct counter calls that end before the time 200. Each test plants its violation after that time. */
static void correct_history(void)
{
	missing(0, 1, 2);
	drawn(0, 1, 10, 20); /* this call and the next two overlap in time */
	drawn(0, 0, 11, 25);
	missing(0, 12, 30);
	drawn(0, 2, 30, 40)->by = 3;
	drawn(0, 2, 41, 0); /* the program was killed, so a number is skipped */
	drawn(0, 2, 42, 43)->rc = -ETIMEDOUT;
	drawn(0, 6, 50, 60);
	drawn(0, 6, 50, 60)->key = 1;
	drawn(0, 7, 70, 150)->era_after = 2; /* the program was stopped, and returned in a later era */
	missing(2, 100, 110)->era_before = 0;
	drawn(2, 0, 120, 130);
	missing(2, 140, 150)->era_after = UINT32_MAX;
	drawn(2, 10, 160, 170)->by = 2;
}

static struct draw_verdict expect(enum draw_fault fault)
{
	correct_history();
	struct draw_verdict v = draw_judge(draws, n);

	cr_assert_eq(v.fault, fault, "fault %d: %s", v.fault, v.text);
	return v;
}

Test(draw, a_correct_history_is_accepted)
{
	struct draw_verdict v = expect(DRAW_NONE);

	cr_assert(v.numbers == 8 && v.missing == 4 && v.failed == 2 && v.eras == 2);
}

Test(draw, a_number_twice)
{
	drawn(2, 20, 200, 210);
	drawn(2, 20, 200, 210);
	expect(DRAW_TWICE);
}

Test(draw, a_number_within_the_range_of_another_draw)
{
	drawn(2, 11, 200, 210);
	expect(DRAW_TWICE);
}

Test(draw, a_skipped_number_that_comes_later)
{
	drawn(2, 5, 200, 210);
	expect(DRAW_FELL);
}

Test(draw, a_second_count_from_zero)
{
	drawn(3, 0, 200, 210)->number = 0;
	expect(DRAW_NOT_CREATED);
}

Test(draw, a_counter_that_outlives_its_era)
{
	struct draw *d = drawn(2, 20, 200, 210);

	d->era_before = d->era_after = 3;
	expect(DRAW_OUTLIVED);
}

Test(draw, a_counter_that_is_lost_within_its_era)
{
	missing(2, 200, 210);
	expect(DRAW_MISSING);
}
