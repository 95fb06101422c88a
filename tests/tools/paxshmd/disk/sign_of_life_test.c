/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/disk/sign_of_life.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

static char directory[] = "/tmp/paxshm-signs-XXXXXX";
static unsigned n_found, n_without_time;

static void create_directory(void)
{
	cr_assert_not_null(mkdtemp(directory));
}

static void remove_directory(void)
{
	sign_of_life_remove(directory, NULL, NULL);
	rmdir(directory);
}

static enum sign_fate count_host_2(void *context, const struct listed_sign *sign)
{
	bool counts = sign->host == 2 && sign->incarnation == 7 && !sign->is_receipt;

	(void)context;
	n_found += counts;
	return counts ? SIGN_COUNTS : SIGN_STAYS;
}

static enum sign_fate remove_slowly(void *context, const struct listed_sign *sign)
{
	(void)context;
	n_found++;
	if (n_found == 2)
		usleep(SIGN_REMOVALS_NS / 1000);
	n_without_time += !sign->has_time;
	return sign->has_time ? SIGN_IS_VOID : SIGN_STAYS;
}

static bool show(struct sign_of_life *sign, uint16_t host, uint64_t incarnation)
{
	return sign_of_life_show(sign, directory, host, incarnation, NEVER);
}

TestSuite(sign_of_life, .init = create_directory, .fini = remove_directory);

Test(sign_of_life, a_member_makes_another_sign_when_the_voter_has_counted_its_last_one)
{
	struct sign_of_life sign = { 0 }, other = { 0 }, first;

	cr_assert(show(&other, 3, 7) && show(&sign, 2, 7));
	first = sign;
	cr_assert_not(show(&sign, 2, 7));
	cr_assert_eq(sign_of_life_remove(directory, count_host_2, NULL), 0);
	cr_assert_eq(n_found, 1);
	cr_assert_not(show(&other, 3, 7));
	cr_assert(show(&sign, 2, 7));
	cr_assert_str_neq(sign.path, first.path);
	cr_assert_eq(sign.counted_ns, first.shown_ns);
}

Test(sign_of_life, a_sign_that_is_only_removed_or_renamed_has_not_counted)
{
	struct sign_of_life sign = { 0 };

	cr_assert(show(&sign, 2, 7));
	sign_of_life_remove(directory, NULL, NULL);
	cr_assert(show(&sign, 2, 7));
	cr_assert(sign_of_life_show(&sign, directory, 2, 7, 0));
	cr_assert_eq(sign.counted_ns, 0);
	sign_of_life_remove(directory, count_host_2, NULL);
	cr_assert_eq(n_found, 1);
	sign_of_life_withdraw(&sign);
	cr_assert_eq(rmdir(directory), 0, "the receipt is gone, too");
	cr_assert_not(show(&sign, 2, 7));
	cr_assert_eq(sign_of_life_remove(directory, NULL, NULL), -ENOENT);
}

Test(sign_of_life, a_new_incarnation_gets_a_sign_of_its_own)
{
	struct sign_of_life sign = { 0 };

	cr_assert(show(&sign, 2, 71) && show(&sign, 2, 7));
	sign_of_life_remove(directory, count_host_2, NULL);
	cr_assert_eq(n_found, 1);
}

Test(sign_of_life, the_signs_after_a_slow_removal_are_only_reported)
{
	for (uint16_t host = 2; host <= 5; host++)
		show(&(struct sign_of_life){ 0 }, host, 7);
	sign_of_life_remove(directory, remove_slowly, NULL);
	cr_assert_eq(n_without_time, 2);
}
