/* SPDX-License-Identifier: Apache-2.0 */
/* agent_grant: what the library makes of a grant, and of a semaphore when its agent is of 0.1.0. */
#include "tests/lib/async_events.h"
#include "tests/lib/one_session.h"

TestSuite(agent_grant, .init = start_session, .fini = stop_session, .timeout = 60);

static paxshm_lock_handle *semaphore(uint32_t announced)
{
	paxshm_lock_handle *l = NULL;

	fake_lock(&fake);
	fake.tables->agent_starts = 1;
	fake.sessions[1].rings->takes_lock_extensions = announced;
	fake_unlock(&fake);
	cr_assert_eq(paxshm_semaphore_ref(session, "k", 1, 2, &l), 0);
	return l;
}

Test(agent_grant, no_permit_is_asked_of_an_agent_that_would_end_the_session)
{
	paxshm_lock_handle *l = semaphore(0);

	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -ENOSYS);
	cr_expect_eq(acquire_async(l, (struct paxshm_acquire){ 0 }), -ENOSYS);
	cr_expect_eq(FAKE_SAW(requests_seen), 0);
}

Test(agent_grant, a_shared_lock_in_the_place_of_a_permit_is_given_back)
{
	paxshm_lock_handle *l = semaphore(1);

	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -ENOSYS);
	cr_assert_eq(acquire_async(l, (struct paxshm_acquire){ 0 }), -EINPROGRESS);
	expect_outcome(session, l, -ENOSYS);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	cr_expect_eq(paxshm_lock(session, "k"), 0);
	cr_expect_eq(FAKE_SAW(releases), 2);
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
