/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of paxshm_file_key(). */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "lib/paxshm.h"

static char folder[PATH_MAX]; /* the working directory, with symbolic links resolved */

static void start(void)
{
	char name[] = "/tmp/paxshm-key-test-XXXXXX";

	cr_assert(mkdtemp(name) && realpath(name, folder) && chdir(folder) == 0);
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
	return remove(path);
}

static void stop(void)
{
	nftw(folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(key_of_file, .init = start, .fini = stop, .timeout = 60);

static const char *in_folder(const char *name)
{
	static char path[2 * PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	return path;
}

static void expect_key(const char *path, const char *expected)
{
	char key[PAXSHM_FILE_KEY_BYTES];

	cr_assert_eq(paxshm_file_key(path, key), (int)strlen(expected), "%s", path);
	cr_expect_str_eq(key, expected, "%s has the key %s", path, key);
}

static void touch(const char *path)
{
	cr_assert_eq(close(open(path, O_WRONLY | O_CREAT, 0600)), 0);
}

static bool exists(const char *path)
{
	return access(path, F_OK) == 0;
}

/* Writes `before`, then `part` n times, then `after` into `ret`. */
static char *repeated(char *ret, const char *before, unsigned n, const char *part, const char *after)
{
	char *end = stpcpy(ret, before);

	while (n--)
		end = stpcpy(end, part);
	stpcpy(end, after);
	return ret;
}

Test(key_of_file, all_paths_of_a_file_have_one_key_before_and_after_it_exists)
{
	static const char *const paths[] = { "run/1/a.h5",       "./run//1/./a.h5", "run/2/../1/a.h5", "latest/a.h5",
					     "latest/../1/a.h5", "relative",        "absolute",        "run/../chain" };

	cr_assert_eq(symlink("run/1/", "latest"), 0);
	cr_assert_eq(symlink("latest/a.h5", "relative"), 0);
	cr_assert_eq(symlink(in_folder("run/1/a.h5"), "absolute"), 0);
	cr_assert_eq(symlink("absolute", "chain"), 0);
	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		expect_key(paths[i], in_folder("run/1/a.h5"));
	cr_assert(!exists("run"));
	cr_assert(mkdir("run", 0700) == 0 && mkdir("run/1", 0700) == 0 && mkdir("run/2", 0700) == 0);
	touch("run/1/a.h5");
	for (size_t i = 0; i < ARRAY_LEN(paths); i++)
		expect_key(paths[i], in_folder("run/1/a.h5"));
}

Test(key_of_file, dots_and_slashes_at_the_edges)
{
	expect_key(".", folder);
	expect_key("new/", in_folder("new"));
	expect_key("...", in_folder("..."));
	expect_key(".a", in_folder(".a"));
	expect_key("//../.", "/");
	cr_assert_eq(chdir("/"), 0);
	expect_key("no-such-folder", "/no-such-folder");
	expect_key("..", "/");
}

/* Never change these keys: programs of other releases use them. */
Test(key_of_file, the_format_of_long_keys_is_fixed)
{
	char path[400], key[400];

	expect_key(repeated(path, "/no-such-folder/", 176, "a", ""), path);
	expect_key(repeated(path, "/no-such-folder/", 177, "a", ""),
		   repeated(key, "...", 172, "a", "#dee1bc7be4c946a6"));
	expect_key(repeated(path, "/no-such-folder/b", 176, "a", ""),
		   repeated(key, "...", 172, "a", "#9f74d631d73a18d3"));
	expect_key(repeated(path, "/no-such-folder/", 100, "\u00e9", "x"),
		   repeated(key, "...", 85, "\u00e9", "x#90a8a40b08f72e71"));
}

Test(key_of_file, a_path_that_cannot_be_resolved_has_no_key)
{
	char path[2 * PATH_MAX], key[PAXSHM_FILE_KEY_BYTES] = "untouched";

	touch("plain");
	cr_assert_eq(symlink("loop", "loop"), 0);
	cr_assert_eq(symlink(repeated(path, "", 1500, "a/", ""), "long"), 0);
	cr_expect_eq(paxshm_file_key("", key), -EINVAL);
	cr_expect_eq(paxshm_file_key(NULL, key), -EINVAL);
	cr_expect_eq(paxshm_file_key("a", NULL), -EINVAL);
	cr_expect_eq(paxshm_file_key("plain/a", key), -ENOTDIR);
	cr_expect_eq(paxshm_file_key("loop", key), -ELOOP);
	cr_expect_eq(paxshm_file_key(repeated(path, "", PATH_MAX / 2, "a/", ""), key), -ENAMETOOLONG);
	cr_expect_eq(paxshm_file_key(repeated(path, "", PATH_MAX / 2 - 1, "a/", ""), key), -ENAMETOOLONG);
	cr_expect_eq(paxshm_file_key(repeated(path, "long/", 1500, "a/", ""), key), -ENAMETOOLONG);
	cr_expect_str_eq(key, "untouched");
}
