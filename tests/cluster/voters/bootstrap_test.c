/* SPDX-License-Identifier: Apache-2.0 */
/* --bootstrap on any one voter creates a cluster, but never a second one beside a cluster that is running. */
#define _GNU_SOURCE
#include <stdio.h>
#include <string.h>

#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/files.h"
#include "tests/cluster/rigs/precious.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(bootstrap);

static void expect_all_vote(void)
{
	rig_settle(0);
	for (unsigned n = 1; n <= rig->plan.voters; n++)
		RIG_WAIT(rig_status(n).role == 1, "host %u votes", n);
}

static uint64_t lock_once(unsigned n)
{
	struct remote *p = remote_new(n);
	struct answer a = remote_lock(p, "k");

	cr_assert_eq(a.rc, 0);
	remote_free(p);
	return a.grant.token;
}

static void start_with(unsigned founder)
{
	rig_start(&(struct rig_plan){ .voters = 3, .observers = 1, .idle = true });
	for (unsigned n = 1; n <= 4; n++)
		rig_start_host(n, n == founder);
	expect_all_vote();
	rig_end();
}

Test(bootstrap, one_voter_is_enough)
{
	start_with(1);
}

Test(bootstrap, and_it_may_be_any)
{
	start_with(3);
}

Test(bootstrap, a_founder_that_was_restarted_before_the_others_came_founds_all_the_same)
{
	rig_start(&(struct rig_plan){ .voters = 3, .idle = true });
	rig_start_host(2, true);
	rig_log_wait(2, "event=agent.serves");
	rig_kill_host(2);
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, n == 2);
	expect_all_vote();
	rig_end();
}

/* Versions before the era file left only the founding mark on disk. The test imitates that. */
Test(bootstrap, voters_that_have_marks_and_no_records_come_back_after_a_power_cut)
{
	uint64_t token;
	char said[512];

	rig_start(&(struct rig_plan){ .voters = 3 });
	token = lock_once(1);
	for (unsigned n = 1; n <= 3; n++) {
		rig_unwatch(n);
		rig_kill_host(n);
	}
	cr_assert_eq(rig_run(said, sizeof(said),
			     (const char *const[]){ "find", rig->dir, "-name", "era.*", "-delete", NULL }),
		     0, "%s", said);
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, false);
	expect_all_vote();
	cr_assert_gt(lock_once(2), token);
	rig_end();
}

/* The test imitates a replaced machine whose unit still has --bootstrap. */
Test(bootstrap, with_a_new_disk_beside_the_living_cluster_it_founds_nothing)
{
	struct remote *owner;
	char said[512];
	uint64_t history;

	rig_start(&(struct rig_plan){ .voters = 3 });
	history = rig_status(2).history;
	owner = remote_new(2);
	cr_assert_eq(remote_lock(owner, "k").rc, 0);
	rig_unwatch(1);
	rig_kill_host(1);
	cr_assert_eq(rig_run(said, sizeof(said), (const char *const[]){ "rm", "-r", rig->host[1].state, NULL }), 0,
		     "%s", said);
	rig_start_host(1, true);
	expect_all_vote();
	cr_assert_eq(rig_status(1).history, history);
	rig_log_wait(1, "event=voter.votes_again"); /* the other voters have let it vote again */
	cr_assert_eq(remote_check(owner, "k"), 0);
	remote_free(owner);
	rig_end();
}

/* ---- three new machines ---- */

/* Rewrites the configuration so that hosts 4, 5 and 6 are the voters, and the running hosts are observers. */
static void write_new_list(void)
{
	char said[512];

	cr_assert_eq(rig_run(said, sizeof(said),
			     (const char *const[]){
				     "sed", "-i",
				     "s/role = voter/role = old/; s/observer/voter/; s/role = old/role = observer/",
				     rig_path("cluster.conf"), NULL }),
		     0, "%s", said);
}

Test(bootstrap, three_new_machines_with_a_new_list_found_no_second_cluster)
{
	struct remote *owner, *other;

	rig_start(&(struct rig_plan){ .voters = 3, .observers = 3, .idle = true });
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, n == 1);
	expect_all_vote();
	owner = remote_new(2);
	cr_assert_eq(remote_lock(owner, "k").rc, 0);

	write_new_list();
	for (unsigned n = 4; n <= 6; n++)
		rig_start_host(n, n == 5); /* as if --bootstrap had been left in a unit */
	for (unsigned n = 4; n <= 6; n++)
		rig_log_wait(n, "event=agent.serves");
	other = remote_new(4);
	remote_begin(other, DO_LOCK, "k");
	for (int i = 0; i < 2000; i++) /* wait longer than the second after which a second cluster would begin */
		rig_nap();
	cr_assert_not(remote_answered(other), "two owners");
	cr_assert_eq(remote_check(owner, "k"), 0, "the cluster serves on");
	for (unsigned n = 4; n <= 6; n++) { /* each new host must have no cluster, or the running one */
		uint64_t history = rig_status(n).history;

		cr_assert(!history || history == rig_status(1).history, "a second cluster");
	}
	remote_kill(other);
	remote_free(other);
	remote_free(owner);
	for (unsigned n = 4; n <= 6; n++)
		cr_assert_eq(rig_stop_host(n), 0);
	rig_end();
}

/* Starts three new voters, `founders` of them with --bootstrap. The running cluster does not know them, and their
 * configuration names only one of its hosts, an observer. */
static void start_beside_an_observer(unsigned founders)
{
	struct remote *owner;
	char said[512];

	rig_start(&(struct rig_plan){ .voters = 3, .observers = 4, .idle = true });
	files_store("vvvo---");
	for (unsigned n = 1; n <= 4; n++)
		rig_start_host(n, n <= 3);
	for (unsigned n = 1; n <= 4; n++)
		rig_settle(n);
	owner = remote_new(4);
	cr_assert_eq(remote_lock(owner, "k").rc, 0);

	files_store("---ovvv");
	for (unsigned n = 5; n <= 7; n++)
		rig_start_host(n, n < 5 + founders);
	for (unsigned n = 5; n <= 7; n++)
		rig_log_wait(n, "event=agent.serves");
	rig_log_wait(5, "event=voters.refused");
	for (unsigned n = 5; n < 5 + founders; n++) /* reload: the new agent must find the observer again */
		files_reload(n);
	/* No lock may be granted for 3.5 s, which is longer than any new voter waits before a bootstrap. */
	for (uint64_t until = paxshm_deadline_ms(3500); paxshm_deadline_ms(0) < until; rig_nap())
		cr_assert_neq(rig_paxctl(said, 7, "lock", "-w", "0.5", "k", "--", "true"), 0, "two owners");
	cr_assert_eq(remote_check(owner, "k"), 0, "the cluster serves on");
	cr_assert_eq(rig_log_count(7, "a second hello"), 0);
	remote_free(owner);
	for (unsigned n = 5; n <= 7; n++)
		cr_assert_eq(rig_stop_host(n), 0);
	rig_end();
}

Test(bootstrap, nor_do_they_when_only_an_observer_tells_of_the_cluster)
{
	start_beside_an_observer(1);
}

Test(bootstrap, not_even_if_all_of_them_have_the_option)
{
	start_beside_an_observer(3);
}

/* New voters must wait 3 s for an observer that refuses connections: it may be restarting, and be the only host that
 * knows of a running cluster. A slow machine cannot fail this lower bound. */
Test(bootstrap, founders_give_an_observer_that_refuses_connections_time_to_answer)
{
	uint64_t not_before = paxshm_deadline_ms(3000);

	rig_start(&(struct rig_plan){ .voters = 3, .observers = 1, .idle = true });
	for (unsigned n = 1; n <= 3; n++)
		rig_start_host(n, true);
	rig_log_wait(1, "event=agent.serves");
	lock_once(1);
	cr_assert_geq(paxshm_deadline_ms(0), not_before);
	rig_end();
}
