/* SPDX-License-Identifier: Apache-2.0 */
#include <criterion/criterion.h>

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tools/paxshmd/disk/era_file_writer.h"
#include "tests/tools/paxshmd/own_dir.h"

static struct config config;
static struct era_file_writer era_file_writer;

static void begin(void)
{
	make_dir();
	snprintf(config.state, sizeof(config.state), "%s", dir);
	strcpy(config.cluster, "c");
	config.hosts[0].id = 1;
	config.hosts[0].role = HOST_VOTER;
	config.n_hosts = 1;
}

static int write_now(uint32_t era, uint64_t history)
{
	struct pollfd p = { .events = POLLIN };

	struct voter_list voters = { .version = era, .n = 1, .voters = { 1 } };

	cr_assert_eq(era_file_writer_write(&era_file_writer, era, history, &voters), 0);
	p.fd = era_file_writer_fd(&era_file_writer);
	cr_assert_eq(poll(&p, 1, 30000), 1);
	return era_file_writer_finish(&era_file_writer);
}

TestSuite(era_file_writer, .init = begin, .fini = remove_dir);

Test(era_file_writer, the_next_state_knows_what_the_last_one_had_written)
{
	struct agent_era_file r = era_file_writer_begin(&era_file_writer, &config, true, 100);

	cr_assert(r.kept && !r.exists);
	cr_assert_eq(write_now(3, 77), 0);
	r = era_file_writer_begin(&era_file_writer, &config, true, 100);
	cr_assert(r.kept && r.exists);
	cr_assert_eq(r.era, 3);
	cr_assert_eq(r.history, 77);
	cr_assert(r.voters.n == 1 && r.voters.version == 3);
	cr_assert_eq(r.gone_ns, 100, "in this boot some state may have voted until now");
}

Test(era_file_writer, nothing_has_voted_since_the_machine_was_started_if_the_record_is_older)
{
	struct agent_era_file r;

	era_file_writer_begin(&era_file_writer, &config, true, 100);
	era_file_writer.record.boot++;
	era_file_writer.record.machine = 0;
	cr_assert_eq(write_now(3, 77), 0);
	r = era_file_writer_begin(&era_file_writer, &config, true, 100);
	cr_assert_eq(r.gone_ns, 100, "the file may come from another machine");
	if (!era_file_writer.record.machine)
		return; /* skip: this machine has no machine id */
	era_file_writer.record.boot++;
	cr_assert_eq(write_now(3, 77), 0);
	r = era_file_writer_begin(&era_file_writer, &config, true, 100);
	cr_assert_eq(r.gone_ns, 0);
}

Test(era_file_writer, what_cannot_be_read_is_not_taken_for_no_record)
{
	cr_assert_not(era_file_writer_begin(&era_file_writer, &config, true, 100).is_hidden);
	cr_assert_eq(mkdir(era_file_writer.path, 0700), 0); /* makes the file unreadable, even for root */
	for (int is_new = 0; is_new < 2; is_new++) {
		struct agent_era_file r = era_file_writer_begin(&era_file_writer, &config, is_new, 100);

		cr_assert(r.kept && r.is_hidden && !r.exists);
	}
	cr_assert_eq(rmdir(era_file_writer.path), 0);
}

Test(era_file_writer, what_cannot_be_written_is_said)
{
	era_file_writer_begin(&era_file_writer, &config, true, 100);
	cr_assert_eq(write_now(5, 0), 0);
	int fd = open(era_file_writer.path, O_RDONLY);

	cr_assert_eq(flock(fd, LOCK_EX), 0);
	cr_assert_eq(write_now(6, 0), -EBUSY);
	close(fd);
}

Test(era_file_writer, a_host_keeps_its_era_file_when_the_configuration_removes_its_vote)
{
	era_file_writer_begin(&era_file_writer, &config, true, 100);
	cr_assert_eq(write_now(3, 77), 0);
	config.hosts[0].role = HOST_OBSERVER;
	cr_assert(era_file_writer_begin(&era_file_writer, &config, true, 100).exists);
}

Test(era_file_writer, only_voters_of_a_cluster_keep_a_record)
{
	config.hosts[0].role = HOST_OBSERVER;
	cr_assert_not(era_file_writer_begin(&era_file_writer, &config, true, 100).kept);
	config.hosts[0].role = HOST_VOTER;
	config.single = true;
	cr_assert_not(era_file_writer_begin(&era_file_writer, &config, true, 100).kept);
	config.single = false;
	config.state[0] = '\0'; /* a job's cluster has no state directory */
	cr_assert_not(era_file_writer_begin(&era_file_writer, &config, true, 100).kept);
}
