/* SPDX-License-Identifier: Apache-2.0 */
/* two_sessions: two sessions of one host with the fake agent, and the lock "k" that both want. */
#ifndef PAXSHM_TESTS_LIB_TWO_SESSIONS_H
#define PAXSHM_TESTS_LIB_TWO_SESSIONS_H

#include <criterion/criterion.h>

#include "lib/core/session.h"
#include "tests/lib/fake_agent.h"

static struct fake fake;
static paxshm_session *ours, *theirs; /* slots 1 and 2 */

static void start(void)
{
	fake_start(&fake);
	ours = fake_open(&fake, 10000);
	theirs = fake_open(&fake, 10000);
}

static void stop(void)
{
	paxshm_close(theirs);
	paxshm_close(ours);
	fake_stop(&fake);
}

static inline paxshm_lock_handle *handle(paxshm_session *s)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, "k", 1, &l), 0);
	return l;
}

/* Acquired once and released: the host has it, and its gate is free. */
static inline paxshm_lock_handle *warm(paxshm_session *s)
{
	paxshm_lock_handle *l = handle(s);

	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	return l;
}

static inline struct gate *gate(void)
{
	return &fake.view.gates[fake_gate(&fake, "k")];
}

#endif
