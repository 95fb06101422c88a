/* SPDX-License-Identifier: Apache-2.0 */
/* agent_grant: what the library makes of a grant, and of a semaphore when its agent is of 0.1.0. */
#include "tests/lib/async_events.h"
#include "tests/lib/one_session.h"

TestSuite(agent_grant, .init = start_session, .fini = stop_session, .timeout = 60);

Test(agent_grant, no_permit_is_asked_of_an_agent_that_would_end_the_session)
{
	paxshm_lock_handle *l = NULL;

	fake_lock(&fake);
	fake.tables->agent_starts = 1;
	fake.sessions[1].rings->takes_lock_extensions = 0;
	fake_unlock(&fake);
	cr_assert_eq(paxshm_semaphore_ref(session, "k", 1, 2, &l), 0);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -ENOSYS);
	cr_expect_eq(acquire_async(l, (struct paxshm_acquire){ 0 }), -ENOSYS);
	cr_expect_eq(FAKE_SAW(requests_seen), 0);
}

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
	fake_lock(&fake);
	fake.contended = true;
	fake_unlock(&fake);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	fake_hold(&fake, "k");
	cr_assert_eq(pthread_create(&thread, NULL, acquire_in_thread, l), 0);
	fake_until_waiting(&fake, "k", 1);
	fake_free(&fake, "k");
	pthread_join(thread, &acquired);
	cr_expect_not_null(acquired);
	cr_expect_eq(FAKE_SAW(acquires), 1);
}
