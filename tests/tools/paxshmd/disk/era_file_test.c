/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/disk/era_file.h"
#include "tests/tools/paxshmd/own_dir.h"

static struct config config;
static struct era_entry self;
static char path[PATH_MAX];

static void begin(void)
{
	make_dir();
	snprintf(config.state, sizeof(config.state), "%s", dir);
	snprintf(config.cluster, sizeof(config.cluster), "a b");
	config.hosts[0].id = 3;
	config.hosts[0].role = HOST_VOTER;
	config.n_hosts = 1;
	cr_assert_eq(era_file_begin(&config, &self, path), 0);
}

static uint32_t era_on_disk(void)
{
	struct era_entry r;

	cr_assert_eq(era_file_read(path, &self, &r), 1);
	return r.era;
}

static int write_era(uint32_t era)
{
	self.era = era;
	return era_file_write(path, &self);
}

static int sync_error;

/* Replaces fdatasync(2), so that a test can make it fail. */
int fdatasync(int fd) /* NOLINT(readability-inconsistent-declaration-parameter-name) */
{
	errno = sync_error;
	return sync_error ? -1 : (int)syscall(SYS_fdatasync, fd);
}

TestSuite(era_file, .init = begin, .fini = remove_dir);

Test(era_file, is_read_as_it_was_written_last)
{
	struct era_entry r;

	cr_assert_eq(era_file_read(path, &self, &r), 0);
	for (uint32_t era = 1; era < 6; era++) {
		cr_assert_eq(write_era(era), 0);
		cr_assert_eq(era_on_disk(), era);
	}
	cr_assert(strstr(path, "/era.a%20b.3"), "%s", path);
}

Test(era_file, a_later_era_is_not_replaced_by_an_earlier_one)
{
	cr_assert_eq(write_era(4), 0);
	cr_assert_eq(write_era(3), 0);
	cr_assert_eq(era_on_disk(), 4);
}

Test(era_file, of_another_host_or_cluster_counts_for_nobody)
{
	struct era_entry r, other;

	cr_assert_eq(write_era(1), 0);
	other = self;
	other.host = 4;
	cr_assert_eq(era_file_read(path, &other, &r), -EBADMSG);
	other = self;
	other.cluster++;
	cr_assert_eq(era_file_read(path, &other, &r), -EBADMSG);
}

/* A truncated configuration lists only one of two voters. That host must not start a cluster of its own. */
Test(era_file, has_the_voters_whatever_the_configuration_says_later)
{
	struct era_entry r;

	config.hosts[1].id = 2;
	config.hosts[1].role = HOST_VOTER;
	config.n_hosts = 2;
	cr_assert_eq(era_file_begin(&config, &self, path), 0);
	cr_assert_eq(write_era(1), 0);
	config.n_hosts = 1;
	cr_assert_eq(era_file_begin(&config, &self, path), 0);
	cr_assert_eq(era_file_read(path, &self, &r), 1);
	cr_assert(r.voters.n == 2 && r.voters.voters[0] == 2 && r.voters.voters[1] == 3);
}

Test(era_file, a_later_list_is_not_replaced_by_an_earlier_one)
{
	struct era_entry r;

	self.voters.version = 8;
	cr_assert_eq(write_era(1), 0);
	self.voters = (struct voter_list){ .version = 7, .n = 1, .voters = { 5 } };
	cr_assert_eq(write_era(1), 0);
	cr_assert_eq(era_file_read(path, &self, &r), 1);
	cr_assert(r.voters.version == 8 && r.voters.voters[0] == 3);
}

Test(era_file, a_concurrent_writer_is_refused)
{
	cr_assert_eq(write_era(1), 0);
	int fd = open(path, O_RDONLY);

	cr_assert_eq(flock(fd, LOCK_EX), 0);
	cr_assert_eq(write_era(2), -EBUSY);
	close(fd);
	cr_assert_eq(write_era(2), 0);
}

/* RLIMIT_FSIZE simulates a full disk. Only the first write needs new space, because later ones overwrite. */
Test(era_file, a_full_disk_leaves_no_file_and_does_not_hinder_later_writes)
{
	struct rlimit all, little = { .rlim_cur = 100 };
	struct era_entry r;

	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &all);
	little.rlim_max = all.rlim_max;
	setrlimit(RLIMIT_FSIZE, &little);
	cr_assert_lt(write_era(1), 0);
	cr_assert_eq(era_file_read(path, &self, &r), 0);
	setrlimit(RLIMIT_FSIZE, &all);
	cr_assert_eq(write_era(1), 0);
	little.rlim_cur = ERA_FILE_SIZE;
	setrlimit(RLIMIT_FSIZE, &little);
	cr_assert_eq(write_era(2), 0);
	cr_assert_eq(write_era(3), 0);
	cr_assert_eq(era_on_disk(), 3);
}

static uint64_t writes_on_disk(void)
{
	struct era_entry r;

	cr_assert_eq(era_file_read(path, &self, &r), 1);
	return r.writes;
}

/* Linux reports a failed sync only once, and then treats the page as clean. So the data must be written again. */
Test(era_file, what_did_not_reach_the_disk_is_an_error_and_is_written_anew)
{
	cr_assert_eq(write_era(1), 0);
	sync_error = EIO;
	cr_assert_eq(write_era(2), -EIO);
	uint64_t writes = writes_on_disk();

	sync_error = 0;
	cr_assert_eq(write_era(2), 0);
	cr_assert_gt(writes_on_disk(), writes);
}
