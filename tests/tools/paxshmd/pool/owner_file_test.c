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

static void set_back(const char *directory, long ms)
{
	struct stat st;

	cr_assert_eq(stat(directory, &st), 0);
	long long ns = st.st_mtim.tv_sec * 1000000000LL + st.st_mtim.tv_nsec - ms * 1000000;
	const struct timespec then = { .tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000 };

	cr_assert_eq(utimensat(AT_FDCWD, directory, (struct timespec[]){ then, then }, 0), 0);
}

/* An owner renames its file twice a second, so a copy of a running pool is never much older than the last rename. */
Test(owner_file, a_copy_shows_in_either_directory_even_if_it_is_recent)
{
	const struct owner_name first = { .owner = 1, .count = 1 }, second = { .owner = 1, .count = 2 };
	char data[] = "/tmp/paxshm-owner-XXXXXX", path[PATH_MAX];

	cr_assert_not_null(mkdtemp(data));
	cr_assert_eq(owner_file_create(data, &first), 0);
	cr_expect_not(owner_file_is_copy(data));
	snprintf(path, sizeof(path), "%s/owner", data);
	set_back(path, 2);
	cr_expect(owner_file_is_copy(data));
	cr_expect_eq(owner_file_rename(data, &first, &second), 0);
	cr_expect_not(owner_file_is_copy(data));
	set_back(data, 2);
	cr_expect(owner_file_is_copy(data));
	owner_file_remove(data);
	cr_expect_eq(rmdir(data), 0);
}
