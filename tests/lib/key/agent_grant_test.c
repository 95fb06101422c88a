/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of how the library handles the agent's grants, and of semaphores with an agent that does not support them. */
#include "tests/lib/async_events.h"
#include "tests/lib/one_session.h"

TestSuite(agent_grant, .init = start_session, .fini = stop_session, .timeout = 60);

static void *acquire_in_thread(void *lock)
{
	return paxshm_lock_acquire(lock, NULL, NULL) ? NULL : lock;
}

Test(agent_grant, after_a_contended_grant_a_thread_waits_at_the_gate_while_the_agent_has_it)
{
	paxshm_lock_handle *l = NULL;
	pthread_t thread;
	void *acquired;

	cr_assert_eq(paxshm_lock_ref(session, "k", 1, &l), 0);
	testbed_hold("k");
	cr_assert_eq(pthread_create(&thread, NULL, acquire_in_thread, l), 0);
	testbed_until_waiting("k", 1);
	paxshm_lock_handle *second = begin(session, "k");

	testbed_until_waiting("k", 2);
	testbed_free("k");
	pthread_join(thread, &acquired);
	cr_assert_not_null(acquired);
	cr_assert_eq(paxshm_lock_cancel(second), 0);
	expect_outcome(session, second, -ECANCELED);
	testbed_pause(true);
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_assert_eq(pthread_create(&thread, NULL, acquire_in_thread, l), 0);
	testbed_until_waiting("k", 1);
	testbed_pause(false);
	pthread_join(thread, &acquired);
	cr_expect_not_null(acquired);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
}
