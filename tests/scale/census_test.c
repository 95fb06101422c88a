/* SPDX-License-Identifier: Apache-2.0 */
/* census: what grows with the number of hosts, at sizes that take a moment. `make census` has a thousand. */
#include <criterion/criterion.h>

#include "tests/scale/census.h"

#define PAIRS_MS 100u

Test(census, the_leaders_cost_of_a_pair_does_not_grow_with_the_hosts)
{
	struct cost few = census_take(32, PAIRS_MS).pair.leader, many = census_take(96, PAIRS_MS).pair.leader;

	cr_expect_geq(few.messages, 2, "the leader must tell a voter and the program's host");
	cr_expect_leq(many.messages, 1.5 * few.messages, "%.2f messages, after %.2f", many.messages, few.messages);
	cr_expect_leq(many.bytes, 1.5 * few.bytes, "%.0f bytes, after %.0f", many.bytes, few.bytes);
}
