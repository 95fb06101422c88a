/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that the owner file's stamp reveals a rename without a listing. `make nfs` freezes an owner during a rename. */
#include "tools/paxshmd/pool/owner_file.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

Test(owner_file, the_stamp_changes_with_a_rename_and_only_then)
{
	const struct owner_name first = { .owner = 1, .count = 1 }, second = { .owner = 1, .count = 2 };
	const struct timespec long_ago[2] = { { .tv_sec = 1000 }, { .tv_sec = 1000 } };
	char data[] = "/tmp/paxshm-owner-XXXXXX", path[PATH_MAX];
	struct owner_name listed;

	cr_assert_not_null(mkdtemp(data));
	cr_expect_eq(owner_file_stamp(data), 0);
	cr_expect_eq(owner_file_create(data, &first), 0);
	snprintf(path, sizeof(path), "%s/owner", data);
	cr_expect_eq(utimensat(AT_FDCWD, path, long_ago, 0), 0);
	uint64_t before = owner_file_stamp(data);

	cr_expect_neq(before, 0);
	cr_expect_eq(owner_file_list(data, &listed), 0);
	cr_expect_eq(owner_file_stamp(data), before);
	cr_expect_eq(owner_file_rename(data, &first, &second), 0);
	cr_expect_gt(owner_file_stamp(data), before);
	owner_file_remove(data);
	cr_expect_eq(rmdir(data), 0);
}
