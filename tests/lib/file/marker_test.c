/* SPDX-License-Identifier: Apache-2.0 */
/* marker: what other callers may do between the looks of one that has no lock. file_test.c tests the rest. */
#define _GNU_SOURCE
#include "lib/file/marker.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static char folder[] = "/tmp/paxshm-marker-test-XXXXXX";
static struct marker worker, looker;
static void (*after_the_record)(void);

/* This replaces the C library's. A look refreshes FILE alone after it has found no record. */
int statx(int directory, const char *path, int flags, unsigned mask, struct statx *ret)
{
	void (*step)(void) = after_the_record;

	if (step && strcmp(path, looker.path) == 0) {
		after_the_record = NULL;
		step();
	}
	return (int)syscall(SYS_statx, directory, path, flags, mask, ret);
}

static void start(void)
{
	cr_assert(mkdtemp(folder) && chdir(folder) == 0 && close(creat("out", 0600)) == 0);
	cr_assert(marker_resolve(&worker, "out") == 0 && marker_resolve(&looker, "out") == 0);
}

static void stop(void)
{
	unlink("out");
	unlink("old");
	unlink(worker.record);
	rmdir(folder);
}

TestSuite(marker, .init = start, .fini = stop, .timeout = 60);

/* The old file stays, so that a new one gets another inode number. */
static void remove_output(void)
{
	cr_assert_eq(rename("out", "old"), 0);
}

static void begin_anew(void)
{
	remove_output();
	cr_assert_eq(marker_begin(&worker), 1);
	cr_assert_eq(close(creat("out", 0600)), 0);
}

Test(marker, an_output_that_goes_with_its_record_is_not_done)
{
	after_the_record = remove_output;
	cr_expect_eq(marker_needed(&looker), 1);
}

Test(marker, the_output_of_the_next_attempt_is_not_done)
{
	after_the_record = begin_anew;
	cr_expect_eq(marker_needed(&looker), 1);
}

Test(marker, a_finished_output_may_change)
{
	remove_output();
	cr_assert_eq(close(creat("out", 0600)), 0);
	cr_expect_eq(marker_needed(&looker), 0);
}
