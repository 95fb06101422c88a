/* SPDX-License-Identifier: Apache-2.0 */
/* Voters that have lost their state, whatever is on their disks: no voter votes twice, and no lock has two holders. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "lib/base/base.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/power.h"
#include "tests/cluster/rigs/rig.h"
#include "tools/paxshmd/disk/era_file_format.h"

RIG_SUITE(lost_state);

/* Returns the path of the one file in host n's state directory whose name has this prefix, or "" if there is none. */
static const char *in_state(unsigned n, const char *begins)
{
	static char path[256];
	glob_t found;

	snprintf(path, sizeof(path), "%s/%s*", rig->host[n].state, begins);
	if (glob(path, 0, NULL, &found) == 0) {
		cr_assert_eq(found.gl_pathc, 1);
		snprintf(path, sizeof(path), "%s", found.gl_pathv[0]);
	} else {
		path[0] = '\0';
	}
	globfree(&found);
	return path;
}

static void expect_vote_back(unsigned n)
{
	rig_settle(n);
	RIG_WAIT(rig_status(n).role == 1, "host %u votes", n);
}

/* ---- a voter that votes again ---- */

Test(lost_state, a_voter_with_bootstrap_in_its_unit_gets_its_vote_from_the_others_only)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
	expect_all_vote();
	power_off();
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, true);
	rig_settle(0);
	for (unsigned n = 1; n <= 3; n++)
		RIG_WAIT(rig_log_count(n, "event=voter.votes era=1"), "the second life of the cluster");

	power_off_host(1);
	cr_assert_eq(unlink(in_state(1, "founded")), 0);
	rig_start_host(1, true);
	expect_vote_back(1);
	RIG_WAIT(rig_log_count(1, "event=voter.votes") == 2, "it says how it got its vote");
	cr_assert_eq(rig_log_count(1, "event=voter.votes era=1"), 1, "it took a vote that it may have used before");
	rig_end();
}

static void change_record(unsigned n, void (*change)(struct era_entry *r))
{
	unsigned char bytes[ERA_FILE_SIZE];
	int fd = open(in_state(n, "era."), O_RDWR | O_CLOEXEC);
	struct era_entry r;

	cr_assert_eq(read(fd, bytes, sizeof(bytes)), ERA_FILE_SIZE);
	int place = era_file_newest(bytes, sizeof(bytes), &r);

	cr_assert_geq(place, 0);
	change(&r);
	era_file_encode(&r, bytes);
	cr_assert_eq(pwrite(fd, bytes, ERA_ENTRY_BYTES, place * (off_t)ERA_FILE_PLACE), ERA_ENTRY_BYTES);
	close(fd);
}

static void next_era(struct era_entry *r)
{
	r->era++;
}

/* Host 1's era file names the next era, as if the voter had prepared for an era that then did not begin. */
Test(lost_state, a_voter_whose_record_is_an_era_ahead_gets_its_vote_back)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
	expect_all_vote();
	power_off_host(1);
	change_record(1, next_era);
	rig_start_host(1, false);
	expect_vote_back(1);
	rig_end();
}

/* The disk is restored from a copy that was made before the last power cut. */
Test(lost_state, a_voter_with_an_old_copy_of_its_disk_does_not_vote_twice)
{
	char said[512], copy[128];

	rig_start(&(struct rig_plan){ .voters = 3 });
	expect_all_vote();
	snprintf(copy, sizeof(copy), "%s.old", rig->host[1].state);
	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "cp", "-r", rig->host[1].state, copy, NULL }),
		     0, "%s", said);
	power_off();
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, false);
	rig_settle(0);
	for (unsigned n = 1; n <= 3; n++)
		RIG_WAIT(rig_log_count(n, "event=voter.votes era=1"), "the second life of the cluster");

	power_off_host(1);
	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "rm", "-r", rig->host[1].state, NULL }), 0,
		     "%s", said);
	cr_assert_eq(rename(copy, rig->host[1].state), 0);
	rig_start_host(1, false);
	expect_vote_back(1);
	RIG_WAIT(rig_log_count(1, "event=voter.votes") == 2, "it says how it got its vote");
	cr_assert_eq(rig_log_count(1, "event=voter.votes era=1"), 1, "it took a vote that it had used before");
	cr_assert_eq(rig_log_count(1, "event=record.old era=1"), 1);
	rig_end();
}

/* ---- read-only disks ---- */

static bool is_read_only;

static void mount_read_only(unsigned n)
{
	const char *state = rig->host[n].state;

	if (is_read_only && (unshare(CLONE_NEWNS) || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
			     mount(state, state, NULL, MS_BIND, NULL) ||
			     mount("none", state, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL)))
		_exit(126);
}

static void restart_one_by_one(bool has_record)
{
	if (geteuid())
		cr_skip_test("to mount needs root");
	rig_start(&(struct rig_plan){ .voters = 3, .in_keeper = mount_read_only });
	expect_all_vote();
	is_read_only = true;
	for (unsigned n = 1; n <= 3; n++) {
		power_off_host(n);
		if (!has_record)
			cr_assert_eq(unlink(in_state(n, "era.")), 0);
		rig_start_host(n, false);
		expect_vote_back(n);
	}
	rig_end();
}

Test(lost_state, voters_whose_disk_is_read_only_are_restarted_one_by_one)
{
	restart_one_by_one(true);
}

Test(lost_state, so_are_those_that_have_no_record_either)
{
	restart_one_by_one(false);
}

/* ---- the only voter ---- */

/* A single voter's lease never expires. So after a restart it must wait until its old programs have ended. */
static void outlive(bool killed, bool bootstrap)
{
	struct remote *owner = remote_new(1), *next;
	struct answer had = remote_lock(owner, "k"), got;
	unsigned waits = rig_log_count(1, "this host starts when they have ended");

	cr_assert_eq(had.rc, 0);
	if (killed)
		power_off_host(1);
	else
		cr_assert_eq(rig_stop_host(1), 0);
	rig_start_host(1, bootstrap);
	RIG_WAIT(rig_log_count(1, "this host starts when they have ended") == waits + 1, "it waits for the program");
	remote_kill(owner);
	remote_free(owner);
	rig_settle(1);
	next = remote_new(1);
	got = remote_lock(next, "k");
	cr_assert_eq(got.rc, 0);
	cr_assert_gt(got.grant.token, had.grant.token);
	remote_free(next);
}

Test(lost_state, the_only_voter_waits_for_programs_that_outlive_it)
{
	rig_start(&(struct rig_plan){ .voters = 1 });
	for (int how = 0; how < 4; how++)
		outlive(how & 1, how & 2);
	rig_end();
}

/* ---- a second bootstrap ---- */

Test(lost_state, a_cluster_that_is_founded_again_has_another_history)
{
	uint64_t history;

	rig_start(&(struct rig_plan){ .voters = 3 });
	history = rig_status(1).history;
	expect_all_vote();
	for (unsigned n = 1; n <= 3; n++) {
		power_off_host(n);
		cr_assert_eq(unlink(in_state(n, "founded")), 0);
	}
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, true);
	rig_settle(0);
	cr_assert_neq(rig_status(1).history, history);
	rig_end();
}

static void host_3_votes_no_more(struct era_entry *r)
{
	voter_list_toggle(&r->voters, 3);
	r->voters.version = 20;
}

/* Host 3 was removed from the voters, but only host 1 has that on disk. Hosts 1 and 2 must recover together. */
Test(lost_state, the_power_is_cut_while_the_list_of_voters_changes)
{
	rig_start(&(struct rig_plan){ .voters = 3 });
	expect_all_vote();
	power_off();
	change_record(1, host_3_votes_no_more);
	rig_start_host(1, false);
	rig_start_host(2, false);
	rig_settle(0);
	rig_end();
}
