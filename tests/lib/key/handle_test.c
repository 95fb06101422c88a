/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of the handles of two sessions that contend for one lock. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <pthread.h>

#include "shm/gate/gate_words.h"
#include "tests/lib/two_sessions.h"

#define TURNS 30000u

TestSuite(handle, .init = start, .fini = stop, .timeout = 60);

static struct gate_place joins(uint32_t record)
{
	struct gate_place p = { .gate = testbed_gate("k"), .slot = 2, .record = testbed.tables->records_each + record };

	cr_assert_eq(gate_arrive(&testbed.view, &p, 1), GATE_WAITS);
	return p;
}

/* Returns a handle that has released its lock to a queue of two waiters. Both have released the lock since. */
static paxshm_lock_handle *released_to_a_queue(void)
{
	paxshm_lock_handle *l = warm(ours);

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	struct gate_place waiters[] = { joins(1), joins(2) };
	cr_assert_eq(paxshm_lock_release(l), 0);
	for (unsigned i = 0; i < 2; i++) {
		while (gate_look(&testbed.view, &waiters[i], false) != GATE_MINE)
			;
		struct gate_pass pass = { .gate = waiters[i].gate, .slot = 2, .count = waiters[i].count };
		while (gate_release(&testbed.view, &pass, 1) != GATE_DONE)
			;
	}
	return l;
}

/* After a release to waiters, the next acquire must queue at the gate. Asking the agent would break the order. */
Test(handle, after_a_release_to_a_queue_the_next_acquire_joins_it)
{
	paxshm_lock_handle *l = released_to_a_queue();

	testbed_close_gate("k");
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 1);
	cr_expect_eq(TESTBED_SAW(gates), 1, "the agent opened the gate to its queue");
}

Test(handle, a_queue_at_an_earlier_gate_of_the_key_is_forgotten)
{
	paxshm_lock_handle *l = released_to_a_queue();

	move_gate();
	warm(theirs);
	testbed_close_gate("k");
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 4);
}

Test(handle, a_queue_before_the_last_release_is_forgotten)
{
	paxshm_lock_handle *l = released_to_a_queue();

	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	testbed_close_gate("k");
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(TESTBED_SAW(acquires), 2);
}

/* ---- two threads that contend without pauses ---- */

struct rival {
	pthread_t thread;
	paxshm_lock_handle *lock;
	bool failed;
};

static uint64_t turns, last_token; /* not atomic, because the lock protects them */
static pthread_barrier_t both;

static void *rival_main(void *context)
{
	struct rival *r = context;
	struct paxshm_grant grant = PAXSHM_INIT(grant);

	pthread_barrier_wait(&both);
	for (unsigned i = 0; i < TURNS && !r->failed; i++) {
		r->failed = paxshm_lock_acquire(r->lock, NULL, &grant) || grant.token <= last_token || grant.flags;
		last_token = grant.token;
		turns++;
		r->failed |= paxshm_lock_release(r->lock) != 0;
	}
	return NULL;
}

Test(handle, two_sessions_exclude_each_other_and_tokens_rise)
{
	struct rival rivals[2] = { { .lock = warm(ours) }, { .lock = warm(theirs) } };

	pthread_barrier_init(&both, NULL, 2);
	for (unsigned i = 0; i < 2; i++)
		cr_assert_eq(pthread_create(&rivals[i].thread, NULL, rival_main, &rivals[i]), 0);
	for (unsigned i = 0; i < 2; i++) {
		pthread_join(rivals[i].thread, NULL);
		cr_expect_not(rivals[i].failed);
	}
	cr_expect_eq(turns, 2 * TURNS);
}
