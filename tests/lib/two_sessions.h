/* SPDX-License-Identifier: Apache-2.0 */
/* A fixture with two sessions of one in-process agent (testbed.h), which contend for the lock "k". */
#ifndef PAXSHM_TESTS_LIB_TWO_SESSIONS_H
#define PAXSHM_TESTS_LIB_TWO_SESSIONS_H

#include <criterion/criterion.h>

#include "lib/session/session.h"
#include "tests/lib/testbed.h"

static paxshm_session *ours, *theirs; /* in session slots 1 and 2 */

static void start(void)
{
	testbed_start();
	ours = testbed_open(10000);
	theirs = testbed_open(10000);
}

static void stop(void)
{
	testbed_close(theirs);
	testbed_close(ours);
	testbed_stop();
}

static inline paxshm_lock_handle *handle(paxshm_session *s)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, "k", 1, &l), 0);
	return l;
}

/* Acquires and releases "k" once, so that it is an idle lock of this host. Returns the handle. */
static inline paxshm_lock_handle *warm(paxshm_session *s)
{
	paxshm_lock_handle *l = handle(s);

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	return l;
}

static inline struct gate *gate(void)
{
	uint32_t number = testbed_gate("k");

	cr_assert_neq(number, 0);
	return &testbed.view.gates[number];
}

/* Moves "k" to the other host, and reuses its gate for the idle lock "j". Returns that gate. */
static inline struct gate *move_gate(void)
{
	uint32_t number = testbed_gate("k");

	testbed_hold("k");
	testbed_free("k");
	cr_assert(paxshm_lock(theirs, "j") == 0 && paxshm_unlock(theirs, "j") == 0);
	cr_assert_eq(testbed_gate("j"), number);
	return &testbed.view.gates[number];
}

#endif
