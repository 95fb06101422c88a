/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include "tools/paxshmd/spaces/space_batch.h"

static struct space_batch *all;

static void end(void)
{
	free(all);
}

TestSuite(space_batch, .fini = end);

/* Merges one record into `all`, under a list that has only this voter. Returns the space's resulting entry. */
static struct space_batch_entry add(struct space_record record, enum space_beginning beginning, uint16_t voter)
{
	struct space_batch *one = space_batch_new(1);

	voter_list_toggle(&one->voters, voter);
	one->at[one->n++] = (struct space_batch_entry){ .record = record, .beginning = beginning };
	cr_assert_eq(space_batch_merge(&all, one), 0);
	free(one);
	return *space_batch_find(all, record.space);
}

Test(space_batch, the_newer_record_and_the_later_era_stay)
{
	struct space_record r;

	add((struct space_record){ .space = 9, .generation = 2, .ballot = 5, .era = 1 }, SPACE_AS_IT_IS, 1);
	add((struct space_record){ .space = 4, .generation = 1, .locks = 8 }, SPACE_AS_IT_IS, 1);
	r = add((struct space_record){ .space = 9, .generation = 1, .ballot = 7, .locks = 8, .era = 3 },
		SPACE_BOOTSTRAPPED, 1)
		    .record;
	cr_assert(r.generation == 2 && r.ballot == 5 && !r.locks && r.era == 3);
	cr_assert(all->n == 2 && all->at[0].record.space == 4 && all->at[1].beginning == SPACE_AS_IT_IS);
}

Test(space_batch, a_seed_is_wanted_only_for_its_generation_and_under_its_voters)
{
	struct space_record one = { .space = 1, .generation = 1, .locks = 8 },
			    two = { .space = 2, .generation = 1, .locks = 8 };

	add(one, SPACE_BOOTSTRAPPED, 1);
	add(two, SPACE_BOOTSTRAPPED, 1);
	one.ballot++;
	cr_assert_eq(add(one, SPACE_AS_IT_IS, 1).beginning, SPACE_BOOTSTRAPPED);
	one.generation++;
	cr_assert_eq(add(one, SPACE_AS_IT_IS, 1).beginning, SPACE_AS_IT_IS);
	cr_assert_eq(add(two, SPACE_AS_IT_IS, 2).beginning, SPACE_AS_IT_IS);
}

Test(space_batch, ten_times_too_many_records_leave_it_full_and_incomplete)
{
	struct space_batch *more = space_batch_new(SPACE_RECORDS_MAX);

	more->complete_for = 77;
	more->n = SPACE_RECORDS_MAX;
	for (uint64_t round = 0; round < 10; round++) {
		for (uint64_t i = 0; i < more->n; i++)
			more->at[i].record = (struct space_record){ .space = round << 32 | (i + 1), .generation = 1 };
		cr_assert_eq(space_batch_merge(&all, more), 0);
		cr_assert_eq(all->n, SPACE_RECORDS_MAX);
		cr_assert_eq(all->complete_for, round ? 0 : 77);
	}
	free(more);
	more = space_batch_from_fd(space_batch_to_fd(all));
	cr_assert(more && space_batch_find(more, SPACE_RECORDS_MAX));
	free(more);
}
