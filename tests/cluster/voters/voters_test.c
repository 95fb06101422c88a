/* SPDX-License-Identifier: Apache-2.0 */
/* Hosts have different lists of voters. Whichever starts first, no lock has two holders, and the host with the broken
 * configuration grants none. */
#define _GNU_SOURCE
#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/power.h"
#include "tests/cluster/rigs/precious.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(voters);

static char whole[4096];

/* Starts host 1 with a configuration that is truncated after its own entry, so that it is its only voter. Waits until
 * it has logged `event`. */
static void start_with_cut_file(bool bootstrap, const char *event)
{
	char cut[sizeof(whole)], *beyond;

	strcpy(cut, whole);
	beyond = strstr(cut, "host \"h2\"");
	cr_assert(beyond);
	*beyond = '\0';
	write_file(rig_path("cluster.conf"), cut);
	rig_start_host(1, bootstrap);
	rig_log_wait(1, event); /* wait until the host has read the truncated file */
	write_file(rig_path("cluster.conf"), whole);
}

static void begin_idle(const char *settings)
{
	FILE *file;

	rig_start(&(struct rig_plan){ .voters = 3, .idle = true, .settings = settings });
	file = fopen(rig_path("cluster.conf"), "re");
	cr_assert(file);
	whole[fread(whole, 1, sizeof(whole) - 1, file)] = '\0';
	fclose(file);
}

/* Removes host 1's state directory, restarts it with the right configuration, and checks that it votes again. */
static void end_repaired(void)
{
	char said[512];

	cr_assert_eq(rig_stop_host(1), 0);
	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "rm", "-r", rig->host[1].state, NULL }), 0,
		     "%s", said);
	rig_start_host(1, true);
	rig_settle(0);
	RIG_WAIT(rig_status(1).role == 1, "it votes");
	rig_end();
}

Test(voters, a_file_without_its_last_brace_is_not_in_order)
{
	char said[4096];

	begin_idle(NULL);
	write_file(rig_path("cut.conf"), "cluster = p\nhost a { id = 1 address = 127.0.0.1:7400\n");
	int status = rig_run(
		said, sizeof(said),
		(const char *const[]){ "paxshmd", "--config", rig_path("cut.conf"), "--host", "a", "--check", NULL });
	cr_assert(rig_exited(status, 1), "%s", said);
	cr_assert(strstr(said, "/cut.conf:2: the section that begins here is not closed"), "%s", said);
	rig_end();
}

Test(voters, a_lone_founder_beside_a_living_cluster_gives_no_lock)
{
	struct remote *owner, *other;
	char said[4096];

	begin_idle(NULL);
	rig_start_host(2, true);
	rig_start_host(3, true);
	rig_settle(0);
	owner = remote_new(2);
	cr_assert_eq(remote_lock(owner, "k").rc, 0);

	start_with_cut_file(true, "event=cluster.founding");
	other = remote_new(1);
	remote_begin(other, DO_LOCK, "k");
	rig_log_wait(1, "event=voters.refused");
	rig_log_wait(1, "the peer's voters have the ids 1, 2, 3, this host's voters 1");
	rig_log_wait(2, "the peer's voters have the ids 1, this host's voters 1, 2, 3");
	rig_log_wait(3, "the peer's voters have the ids 1, this host's voters 1, 2, 3");
	cr_assert_eq(rig_status(1).quorum, 0);
	cr_assert(rig_exited(rig_paxctl(said, 1, "status"), 75), "%s", said);
	cr_assert(strstr(said,
			 "refused   this host grants no locks, because its list of voters differs from that of host "),
		  "%s", said);
	rig_unwatch(1);

	/* The refusal must also hold after a restart of the agent. */
	rig_kill_agent(1);
	RIG_WAIT(rig_log_count(1, "event=voters.refused") == 2, "the next agent of host 1 hears it, too");
	cr_assert_not(remote_answered(other));
	cr_assert_eq(remote_check(owner, "k"), 0, "one host with a broken file stops nobody else");
	cr_assert_eq(rig_log_count(2, "event=voters.") + rig_log_count(3, "event=voters."), 0);
	remote_kill(other);
	remote_free(other);
	remote_free(owner);
	end_repaired();
}

Test(voters, a_lone_founder_that_came_first_stops_before_the_others_begin)
{
	struct remote *owner, *other;

	begin_idle(NULL);
	start_with_cut_file(true, "event=cluster.founding");
	rig_settle(1);
	owner = remote_new(1);
	cr_assert_eq(remote_lock(owner, "k").rc, 0, "nobody contradicts");
	rig_unwatch(1);

	rig_start_host(2, true);
	rig_start_host(3, true);
	rig_log_wait(2, "event=agent.serves");
	other = remote_new(2);
	remote_begin(other, DO_LOCK, "k");
	RIG_WAIT(remote_answered(other), "the two others are the majority");
	cr_assert_eq(remote_check(owner, "k"), -ENETUNREACH, "two owners at once");
	cr_assert_eq(remote_answer(other).rc, 0);
	rig_log_wait(1, "event=voters.refused");
	cr_assert_eq(remote_check(other, "k"), 0);
	remote_free(other);
	remote_kill(owner);
	remote_free(owner);
	end_repaired();
}

static void remove_record(void)
{
	char path[PATH_MAX];
	glob_t found;

	snprintf(path, sizeof(path), "%s/era.*", rig->host[1].state);
	cr_assert_eq(glob(path, 0, NULL, &found), 0);
	cr_assert_eq(found.gl_pathc, 1);
	cr_assert_eq(unlink(found.gl_pathv[0]), 0);
	globfree(&found);
}

/* Restarts host 1 with the truncated file, by which it alone is a majority that has lost its state. It must not begin a
 * new era. */
static void restart_with_cut_file(bool has_record, const char *event)
{
	struct remote *other;

	begin_idle(NULL);
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, true);
	expect_all_vote();
	rig_unwatch(1);
	cr_assert_eq(rig_stop_host(1), 0);
	if (!has_record)
		remove_record();
	start_with_cut_file(false, event);
	other = remote_new(1);
	remote_begin(other, DO_LOCK, "k");
	sleep(2); /* wait for a wrong new era, which would begin when the old leases expire in 1.2 s */
	if (remote_answered(other))
		cr_assert_eq(rig_status(1).history, rig_status(2).history, "the others have let it in");
	cr_assert_eq(rig_log_count(1, "event=era.begins"), 0);
	rig_unwatch(1);
	remote_kill(other);
	remote_free(other);
	cr_assert_eq(rig_stop_host(1), 0);
	rig_start_host(1, false);
	rig_settle(0);
	RIG_WAIT(rig_status(1).role == 1, "with the right file it votes");
	rig_end();
}

Test(voters, a_restarted_voter_whose_file_was_cut_short_does_not_begin_anew)
{
	restart_with_cut_file(true, "event=voter.without_memory"); /* its era file lists all voters */
}

Test(voters, nor_does_one_that_an_earlier_paxshmd_left_without_a_record)
{
	restart_with_cut_file(false, "event=voter.without_memory");
}

/* Starts host 1 with a configuration in which it is the only voter, and all others are observers. */
static void start_as_only_voter(void)
{
	char wrong[sizeof(whole) + 64], *to = wrong;
	const char *at = strstr(whole, "host \"h2\""), *role;

	to += snprintf(to, sizeof(wrong), "%.*s", (int)(at - whole), whole);
	for (; (role = strstr(at, "= voter")); at = role + strlen("= voter"))
		to += sprintf(to, "%.*s= observer", (int)(role - at), at);
	strcpy(to, at);
	write_file(rig_path("cluster.conf"), wrong);
	rig_start_host(1, true);
	rig_log_wait(1, "event=voters.refused");
	write_file(rig_path("cluster.conf"), whole);
}

/* Hosts 2 and 3 lose their state, but not their era files. The lease is longer than they need to connect. */
Test(voters, a_lone_founder_does_not_win_over_voters_that_come_back_from_a_power_cut)
{
	begin_idle("host_lease_ms = 4000\n");
	rig_start_host(2, true);
	rig_start_host(3, true);
	rig_settle(0);
	uint64_t history = rig_status(2).history;

	start_as_only_voter();
	for (unsigned n = 2; n <= 3; n++) {
		rig_unwatch(n);
		rig_kill_host(n);
	}
	for (unsigned n = 2; n <= 3; n++)
		rig_start_host(n, false);
	for (unsigned n = 2; n <= 3; n++) {
		rig_settle(n);
		cr_assert_eq(rig_status(n).history, history, "host %u has joined the cluster of host 1", n);
	}
	end_repaired();
}
