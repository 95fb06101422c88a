/* SPDX-License-Identifier: Apache-2.0 */
/* A caller checks without a lock whether an output is finished. These tests let another caller act between the
 * system calls of that check. tests/lib/once/once_test.c tests the rest. */
#define _GNU_SOURCE
#include "lib/once/output.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/once/record.h"

static char folder[] = "/tmp/paxshm-marker-test-XXXXXX";
static struct output looker;
static struct record record;
static void (*after_the_record)(void);
static const char *replaced = ""; /* statx(2) fails for this path, as on FUSE if its cached inode is gone */

/* Replaces statx(2) to run the hook `after_the_record` between the search for a record and the look at the output. */
int statx(int directory, const char *path, int flags, unsigned mask, struct statx *ret)
{
	void (*step)(void) = after_the_record;

	if (step && strcmp(path, looker.path) == 0) {
		after_the_record = NULL;
		step();
	}
	return (int)syscall(SYS_statx, directory, strcmp(path, replaced) == 0 ? "absent" : path, flags, mask, ret);
}

static void (*after_the_link)(void);

/* Replaces readlink(2) to run the hook `after_the_link` once the link "out" has been read. */
ssize_t readlink(const char *path, char *ret, size_t size)
{
	ssize_t len = syscall(SYS_readlinkat, AT_FDCWD, path, ret, size);
	void (*step)(void) = after_the_link;

	if (step && len > 0 && strcmp(basename(path), "out") == 0) {
		after_the_link = NULL;
		step();
	}
	return len;
}

static void start(void)
{
	cr_assert(mkdtemp(folder) && chdir(folder) == 0 && close(creat("out", 0600)) == 0);
	cr_assert(unsetenv("PAXSHM_JOIN") == 0 && output_resolve(&looker, "out") == 0);
}

static void stop(void)
{
	unlink("out");
	unlink("old");
	unlink("aside");
	unlink(record.path);
	rmdir(folder);
}

TestSuite(output, .init = start, .fini = stop, .timeout = 60);

static int look(void)
{
	return output_look(&looker, (struct once_stamp){ 0 });
}

static int begin_attempt(void)
{
	return record_ensure(&record, looker.path, (struct once_stamp){ 0 });
}

/* The file is renamed and not deleted, so that a new output gets another inode number. */
static void remove_output(void)
{
	cr_assert_eq(rename("out", "old"), 0);
}

static void begin_anew(void)
{
	remove_output();
	cr_assert_eq(begin_attempt(), 0);
	cr_assert_eq(close(creat("out", 0600)), 0);
}

Test(output, an_output_that_goes_with_its_record_is_not_done)
{
	after_the_record = remove_output;
	cr_expect_eq(look(), ONCE_IS_MISSING);
}

Test(output, the_output_of_the_next_attempt_is_not_done)
{
	after_the_record = begin_anew;
	cr_expect_eq(look(), ONCE_IS_MISSING);
}

Test(output, a_record_that_the_next_attempt_has_replaced_still_counts)
{
	begin_anew();
	replaced = record.path;
	cr_expect_eq(look(), ONCE_IS_MISSING);
}

static void set_aside(void)
{
	cr_assert_eq(rename("out", "aside"), 0);
}

Test(output, a_link_that_is_set_aside_is_not_done)
{
	remove_output();
	cr_assert(begin_attempt() == 0 && symlink("old", "out") == 0);
	after_the_link = set_aside;
	cr_assert_eq(output_resolve(&looker, "out"), 0);
	cr_assert_null(after_the_link);
	cr_expect_eq(look(), ONCE_IS_MISSING);
}

/* Never change this name: programs of other releases look for it. */
#define COPY_OF_PATH ".paxshm-unfinished-44116e08cbf01bc0"

Test(output, the_name_of_the_copy_is_fixed)
{
	cr_assert(setenv("PAXSHM_POOL", folder, 1) == 0 && rename("out", COPY_OF_PATH) == 0);
	cr_expect_eq(record_find_and_remove("/no-such-folder/out"), 1);
	cr_expect_eq(unlink(COPY_OF_PATH), -1, "the copy was not found and removed");
}

/* Never change this name: programs of other releases look for it. */
#define MARKER_OF_LINK ".paxshm-done-7935dbcc0e096b0b"

Test(output, a_link_is_done_with_the_marker_beside_it)
{
	cr_assert(unlink("out") == 0 && symlink("/usr", "out") == 0 && output_resolve(&looker, "out") == 0);
	cr_expect_eq(look(), -EISDIR);
	cr_assert_eq(close(creat(MARKER_OF_LINK, 0600)), 0);
	cr_expect_eq(look(), 0);
	unlink(MARKER_OF_LINK);
}

Test(output, a_finished_output_may_change)
{
	remove_output();
	cr_assert_eq(close(creat("out", 0600)), 0);
	cr_expect_eq(look(), 0);
}
