/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <unistd.h>

#include "lib/session/session.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tests/lib/one_session.h"

static struct paxshm_who who;

static void start(void)
{
	start_session();
	who = (struct paxshm_who)PAXSHM_INIT(who);
}

TestSuite(holder, .init = start, .fini = stop_session, .timeout = 30);

static int ask(uint32_t flags)
{
	return paxshm_holder(session, "k", 1, flags, &who);
}

static void agent_says(int result)
{
	testbed_forge(REQUEST_HOLDER, 1, (struct ring_completion){ .result = result });
}

Test(holder, owner_of_this_host_is_read_from_memory)
{
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	cr_assert_eq(ask(0), 0);
	cr_expect_eq(who.host_id, ALPHA);
	cr_expect_str_eq(who.host, "alpha");
	cr_expect_eq(who.pid, (uint32_t)getpid());
	cr_expect_eq(who.session, 1);
	cr_expect_eq(who.start_time, testbed_start_time());
	cr_expect_eq(who.token, TESTBED_SAW(last_token));
	cr_expect_eq(TESTBED_SAW(holders), 0);
}

Test(holder, owner_of_this_host_is_not_known_without_quorum)
{
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	testbed_heard(sys_now_ns(), false);
	cr_assert_eq(ask(0), -ENETUNREACH, "it may have been declared down meanwhile");
	cr_assert_eq(who.host_id, 0);
}

/* paxshm_holder() does not answer from tables that are older than a lease, because the agent may have died. */
Test(holder, tables_older_than_a_host_lease_are_not_told_from)
{
	uint64_t now_ns = sys_now_ns();

	cr_assert_eq(paxshm_lock(session, "k"), 0);
	atom_store_release(&testbed.tables->host_lease_ns, now_ns / 2);
	testbed_heard(now_ns / 2 - NS_PER_S, true);
	cr_expect_eq(ask(0), -ENETUNREACH);
	cr_expect_eq(ask(PAXSHM_LINEARIZABLE), -ENETUNREACH);
	cr_expect_eq(paxshm_holder(session, "free", 4, 0, &who), -ENETUNREACH);
	cr_expect_eq(TESTBED_SAW(holders), 0);
	testbed_heard(now_ns, true);
	cr_expect_eq(ask(0), 0);
}

/* The library compares its clocks only once a second, but must check the tables' age and the lease at each call. */
Test(holder, second_look_in_a_second_hears_of_what_has_ended)
{
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	atom_store_release(&testbed.tables->host_lease_ns, 3600 * NS_PER_S);
	testbed_heard(sys_now_ns(), true);
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(ask(0), 0);
	cr_expect_neq(session->agreed, 0, "the clocks agreed in this second");
	cr_expect_eq(ask(0), 0);
	testbed_heard(sys_now_ns() - 3601 * NS_PER_S, true);
	cr_expect_eq(ask(0), -ENETUNREACH, "old tables");
	testbed_heard(sys_now_ns(), true);
	cr_expect_eq(ask(0), 0);
	testbed_lease(0);
	cr_expect_eq(ask(0), -ENETUNREACH, "no lease");
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(ask(0), 0);
	testbed_heard(sys_now_ns(), false);
	cr_expect_eq(ask(0), -ENETUNREACH, "no quorum");
}

/* CLOCK_MONOTONIC stops while the machine is suspended, so that clock alone would make old tables look fresh. */
Test(holder, tables_are_old_when_the_lease_has_ended_in_a_suspended_machine)
{
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	testbed_lease(NS_PER_S * 3600);
	cr_expect_eq(ask(0), 0);
	testbed_slept(3600);
	cr_expect_eq(ask(0), -ENETUNREACH);
}

/* The agent stops answering, and the lease ends while the call waits. The call then reports a missing quorum. */
Test(holder, silence_is_no_quorum_when_the_tables_are_old)
{
	testbed_hold("k");
	testbed_pause(true);
	session->agent_timeout_ns = 50 * NS_PER_MS;
	testbed_lease(10 * NS_PER_MS);
	cr_assert_eq(ask(0), -ENETUNREACH);
	testbed_pause(false);
}

Test(holder, free_lock_is_nobodys)
{
	cr_assert_eq(ask(0), -ESRCH);
	cr_assert_eq(who.host_id, 0);
	cr_assert_eq(TESTBED_SAW(holders), 0);
}

Test(holder, free_lock_is_not_known_to_be_free_without_quorum)
{
	testbed_heard(sys_now_ns(), false);
	cr_assert_eq(ask(0), -ENETUNREACH);
	cr_assert_eq(ask(PAXSHM_LINEARIZABLE), -ENETUNREACH);
}

Test(holder, another_hosts_owner_is_asked_for)
{
	testbed_hold("k");
	cr_assert_eq(ask(0), 0);
	cr_expect_eq(who.pid, BETA_PID);
	cr_expect_str_eq(who.host, "beta");
	cr_expect_eq(who.start_time, 10 * BETA_PID);
	cr_expect_eq(TESTBED_SAW(holders), 1);
	cr_expect_eq(TESTBED_SAW(last_holder.flags), 0);
	cr_expect_eq(TESTBED_SAW(last_holder.key_len), 1);
}

Test(holder, linearizable_always_asks)
{
	cr_assert_eq(paxshm_lock(session, "k"), 0);
	cr_assert_eq(ask(PAXSHM_LINEARIZABLE), 0);
	cr_expect_eq(who.pid, (uint32_t)getpid());
	cr_expect_eq(TESTBED_SAW(holders), 1);
	cr_expect_eq(TESTBED_SAW(last_holder.flags), REQUEST_LINEARIZABLE);
}

Test(holder, answers_of_the_agent_are_passed_on)
{
	testbed_hold("k");
	agent_says(0);
	cr_expect_eq(ask(0), -ESRCH);
	agent_says(-ENETUNREACH);
	cr_expect_eq(ask(0), -ENETUNREACH);
	agent_says(5);
	cr_expect_eq(ask(0), -EPROTO);
	cr_expect_eq(who.host_id, 0);
}

Test(holder, silent_agent_is_not_waited_for_for_ever)
{
	testbed_hold("k");
	testbed_pause(true);
	session->agent_timeout_ns = 20 * NS_PER_MS;
	cr_assert_eq(ask(0), -ENOTCONN);
	session->agent_timeout_ns = 10 * NS_PER_S;
	/* Resume the agent. Its late answer must free the timed-out call's slot, and must not disturb the next call. */
	testbed_pause(false);
	testbed_until(&testbed.cancels, 1);
	cr_assert_eq(ask(0), 0);
	cr_assert_eq(who.pid, BETA_PID);
	cr_assert_eq(TESTBED_SAW(last_holder.call), 0);
}

Test(holder, bad_arguments)
{
	char key[PAXSHM_KEY_MAX + 1] = "k";

	cr_expect_eq(paxshm_holder(NULL, "k", 1, 0, &who), -EINVAL);
	cr_expect_eq(paxshm_holder(session, NULL, 1, 0, &who), -EINVAL);
	cr_expect_eq(paxshm_holder(session, "k", 0, 0, &who), -EINVAL);
	cr_expect_eq(paxshm_holder(session, key, sizeof(key), 0, &who), -ENAMETOOLONG);
	cr_expect_eq(paxshm_holder(session, "k", 1, 8, &who), -EINVAL);
	cr_expect_eq(paxshm_holder(session, "k", 1, 0, NULL), -EINVAL);
	who.size = 0;
	cr_expect_eq(ask(0), -EINVAL);
}
