/* SPDX-License-Identifier: Apache-2.0 */
/* voter_list: a list from a peer or a disk names only hosts that can exist, because its ids index arrays. */
#include "shm/voter_list.h"

#include <criterion/criterion.h>

static bool is_read_back(struct voter_list list)
{
	unsigned char bytes[8 + 8 + 1 + 2 * VOTERS_MAX];
	struct writer w = writer_on(bytes, sizeof(bytes));
	struct voter_list got;

	voter_list_put(&w, &list);
	struct reader r = reader_on(bytes, w.len);

	return voter_list_get(&r, &got) && !memcmp(&got, &list, sizeof(list));
}

Test(voter_list, only_rising_ids_of_hosts_are_a_list)
{
	cr_assert(is_read_back((struct voter_list){ .n = 3, .voters = { 1, 2, HOSTS_MAX - 1 } }));
	cr_assert_not(is_read_back((struct voter_list){ .n = 3, .voters = { 1, 2, HOSTS_MAX } }));
	cr_assert_not(is_read_back((struct voter_list){ .n = 3, .voters = { 0, 1, 2 } }));
	cr_assert_not(is_read_back((struct voter_list){ .n = 3, .voters = { 1, 2, 2 } }));
	cr_assert_not(is_read_back((struct voter_list){ .n = 0 }));
}
