/* SPDX-License-Identifier: Apache-2.0 */
/* Tests barrier.h: the barrier does not pass while a command is in flight, and afterwards all hosts show the result. */
#include <signal.h>

#include "tests/cluster/rigs/barrier.h"
#include "tests/cluster/rigs/remote.h"
#include "tests/cluster/rigs/rig.h"

RIG_SUITE(barrier);

/* Starts a cluster with a long lease, which does not expire while a test has stopped an agent. */
static void start(void)
{
	rig_start(&(struct rig_plan){ .observers = 1, .settings = RIG_LONG_LEASE });
}

static void expect_waiting_everywhere(uint32_t hosts)
{
	for (unsigned n = 1; n <= rig->n; n++)
		cr_expect_eq(rig_waiting_stale(n, "k"), hosts, "on host %u", n);
}

Test(barrier, does_not_pass_while_a_command_is_in_flight)
{
	start();
	struct remote *holder = remote_new(2), *waiter = remote_new(1);
	paxshm_session *one = rig_watch(1);
	uint64_t slot;

	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	rig_barrier();
	rig_signal_agent(2, SIGSTOP);
	rig_signal_agent(3, SIGSTOP);
	remote_queue(waiter, "k");
	/* With only one host to check, the slots cannot differ. So only the command in flight can fail the check. */
	RIG_WAIT(!barrier_is_quiet(&one, 1, &slot), "the acquire is in flight");
	cr_expect_neq(barrier_try(&one, 1), 0);
	cr_expect_eq(rig_waiting_stale(1, "k"), 0);

	rig_signal_agent(2, SIGCONT);
	rig_signal_agent(3, SIGCONT);
	rig_barrier();
	expect_waiting_everywhere(1);
	remote_free(waiter);
	remote_free(holder);
	rig_end();
}

Test(barrier, covers_requests_and_deaths_that_came_before_it)
{
	start();
	struct remote *holder = remote_new(2);

	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	for (unsigned turn = 0; turn < 12; turn++) {
		struct remote *waiter = remote_new((unsigned[]){ 1, 3, 4 }[turn % 3]);

		remote_queue(waiter, "k");
		rig_barrier();
		expect_waiting_everywhere(1);
		remote_kill(waiter);
		rig_barrier();
		expect_waiting_everywhere(0);
		remote_free(waiter);
	}
	remote_free(holder);
	rig_end();
}

Test(barrier, does_not_pass_while_a_host_is_behind)
{
	start();
	struct remote *holder = remote_new(1);
	paxshm_session *both[] = { rig_watch(1), rig_watch(4) };
	uint64_t slot;

	rig_barrier();
	rig_signal_agent(4, SIGSTOP);
	cr_assert_eq(remote_lock(holder, "k").rc, 0);
	rig_barrier(); /* must not wait for the stopped host */
	cr_expect_not(barrier_is_quiet(both, 2, &slot));
	rig_signal_agent(4, SIGCONT);
	rig_barrier();
	cr_expect_eq(rig_status(4).locks, 1);
	remote_free(holder);
	rig_end();
}
