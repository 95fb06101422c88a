/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the lengths of generated keys, and that a table sized with KEY_LOCKS holds them. */
#include "bench/harness/key.h"

#include <criterion/criterion.h>

#include "shm/table/table.h"

Test(key, a_table_of_the_reckoned_size_holds_any_number_of_paths)
{
	size_t shortest = SIZE_MAX, longest = 0;
	char key[KEY_BYTES];

	for (unsigned n = 1, cells = 0; n <= 100; n++) {
		size_t len = key_path(key, n - 1, "ocean.nc");

		cr_assert(key[0] != '/' && strlen(key) == len, "%s", key);
		shortest = MIN(shortest, len);
		longest = MAX(longest, len);
		cells += key_cells((uint32_t)len);
		cr_assert_leq(cells, table_capacity_for(KEY_LOCKS * n).cells);
	}
	cr_assert_eq(shortest, 60);
	cr_assert_eq(longest, 250);
}
