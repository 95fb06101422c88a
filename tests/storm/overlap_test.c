/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the checker of shared locks and permits: it accepts a correct run, and finds each planted violation. */
#include <criterion/criterion.h>

#include "shm/token.h"
#include "tests/storm/overlap.h"

TestSuite(overlap, .timeout = 30);

static struct history_turn turns[32];
static size_t n;

/* Returns the `step`-th token. Tokens are multiples of 1024, so that their low bits can carry a permit's number. */
static uint64_t token(uint64_t step)
{
	return step * 1024;
}

static struct history_turn *exclusive(uint64_t step, uint64_t from_ns, uint64_t until_ns)
{
	turns[n] = (struct history_turn){ .token = token(step),
					  .called_ns = 1,
					  .returned_ns = from_ns,
					  .release_ns = until_ns,
					  .released_ns = until_ns,
					  .outcome = HISTORY_GRANTED,
					  .end = HISTORY_RELEASED };
	return &turns[n++];
}

static struct history_turn *shared(uint64_t step, uint64_t from_ns, uint64_t until_ns)
{
	struct history_turn *t = exclusive(step, from_ns, until_ns);

	t->shared = true;
	return t;
}

static struct history_turn *permit(uint64_t step, unsigned number, uint16_t limit, uint64_t from_ns, uint64_t until_ns)
{
	struct history_turn *t = shared(step, from_ns, until_ns);

	t->token += number;
	t->limit = limit;
	return t;
}

static struct history_turn *reads(struct history_turn *t, uint64_t value)
{
	t->has_read = true;
	t->value = value;
	return t;
}

/* Marks the lock of `t` as lost at `lease_ns`. Its program notices that only when it releases. */
static void loses(struct history_turn *t, uint64_t lease_ns)
{
	t->end = HISTORY_LOST;
	t->lost_ns = t->release_ns;
	t->lease_ns = lease_ns;
}

/* Appends correct acquires with times below 200 and tokens below token(20). Each test plants its violation later. */
static void correct_history(void)
{
	reads(permit(2, 1, 2, 10, 40), HISTORY_NO_VALUE);
	permit(1, 0, 2, 11, 20); /* overlaps the permit above, although its token is smaller */
	loses(permit(3, 0, 2, 20, 90), 30);
	permit(4, 0, 2, 31, 40);
	permit(4, 0, 2, 31, 40)->key = 1;
	permit(4, 0, 2, 32, 40)->outcome = HISTORY_REFUSED;
	permit(5, 0, 1, 40, 50);
	loses(permit(1, 1, 2, 45, 46), 5); /* this permit was lost before its acquire returned */
	exclusive(6, 50, 60)->has_written = true;
	reads(shared(7, 60, 70), token(6));
	shared(7, 61, 70);
	exclusive(8, 70, 80); /* never acknowledged as a writer, but the next holder reads its value */
	struct history_turn *converted = reads(exclusive(9, 80, 100), token(8));

	converted->has_written = true;
	converted->convert_ns = 90;
	reads(shared(10, 91, 110), token(9));
}

static struct overlap_verdict expect(enum overlap_fault fault)
{
	correct_history();
	struct overlap_verdict v = overlap_judge(turns, n, true);

	cr_assert_eq(v.fault, fault, "fault %d: %s", v.fault, v.text);
	return v;
}

Test(overlap, a_correct_history_is_accepted)
{
	reads(exclusive(21, 200, 210), HISTORY_NO_VALUE)->token += era_begin(1);
	struct overlap_verdict v = expect(OVERLAP_NONE);

	cr_assert(v.permits == 6 && v.filled == 3 && v.conversions == 1 && v.values == 3);
}

Test(overlap, more_holders_than_the_limit)
{
	for (unsigned i = 0; i < 3; i++)
		permit(21 + i, i, 2, 200 + i, 300);
	expect(OVERLAP_TOO_MANY);
}

Test(overlap, a_number_that_is_too_high)
{
	permit(21, 2, 2, 200, 300);
	expect(OVERLAP_NUMBER_TOO_HIGH);
}

Test(overlap, one_number_twice)
{
	permit(21, 1, 3, 200, 300);
	permit(22, 0, 3, 210, 220);
	permit(23, 1, 3, 299, 310);
	expect(OVERLAP_NUMBER_TWICE);
}

Test(overlap, a_permit_that_is_given_again_before_the_lease_of_its_holder_ends)
{
	loses(permit(21, 0, 2, 200, 900), 300);
	permit(22, 0, 2, 299, 310);
	expect(OVERLAP_NUMBER_TWICE);
}

Test(overlap, an_exclusive_holder_beside_a_permit)
{
	permit(21, 0, 2, 200, 300);
	exclusive(22, 250, 260);
	expect(OVERLAP_EXCLUSIVE);
}

Test(overlap, a_permit_beside_an_exclusive_holder)
{
	exclusive(21, 200, 300);
	permit(22, 0, 2, 250, 260);
	expect(OVERLAP_EXCLUSIVE);
}

Test(overlap, a_writer_within_a_conversion)
{
	exclusive(21, 200, 300)->convert_ns = 240;
	exclusive(22, 250, 260);
	expect(OVERLAP_EXCLUSIVE);
}

Test(overlap, a_reader_before_a_conversion)
{
	exclusive(21, 200, 300)->convert_ns = 251;
	shared(22, 250, 260);
	expect(OVERLAP_EXCLUSIVE);
}

Test(overlap, permits_with_different_limits)
{
	permit(21, 0, 2, 200, 300);
	permit(22, 1, 3, 250, 260);
	expect(OVERLAP_LIMITS_DIFFER);
}

Test(overlap, a_shared_lock_beside_a_permit)
{
	permit(21, 0, 2, 200, 300);
	shared(22, 250, 260);
	expect(OVERLAP_LIMITS_DIFFER);
}

Test(overlap, one_permit_for_two_programs_in_turn)
{
	permit(21, 1, 2, 200, 210);
	permit(21, 1, 2, 220, 230);
	expect(OVERLAP_TOKEN_FELL);
}

Test(overlap, a_permit_below_an_earlier_writer)
{
	exclusive(22, 200, 210);
	permit(21, 0, 2, 220, 230);
	expect(OVERLAP_TOKEN_FELL);
}

Test(overlap, a_writer_below_an_earlier_permit)
{
	permit(23, 1, 2, 200, 210);
	permit(21, 0, 2, 201, 210);
	exclusive(22, 220, 230);
	expect(OVERLAP_TOKEN_FELL);
}

Test(overlap, an_old_value)
{
	reads(permit(21, 0, 2, 200, 210), token(8));
	expect(OVERLAP_VALUE_LOST);
}

Test(overlap, a_value_that_is_gone)
{
	reads(exclusive(21, 200, 210), HISTORY_NO_VALUE);
	expect(OVERLAP_VALUE_LOST);
}

Test(overlap, a_value_that_outlives_its_era)
{
	reads(exclusive(21, 200, 210), token(9))->token += era_begin(1);
	expect(OVERLAP_VALUE_FOREIGN);
}

Test(overlap, a_value_of_a_later_writer)
{
	reads(shared(21, 200, 210), token(22));
	expect(OVERLAP_VALUE_FOREIGN);
}
