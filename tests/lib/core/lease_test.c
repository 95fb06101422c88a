/* SPDX-License-Identifier: Apache-2.0 */
/* lease: what a program that asks is told of its host's lease. The agent never helps. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>

#include "lib/core/lease.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "tests/shm/step.h"
#include "tests/lib/one_session.h"

#define LIFE testbed.incarnation

TestSuite(lease, .init = start_session, .fini = stop_session, .timeout = 60);

static paxshm_lock_handle *acquired(const char *key)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(session, key, strlen(key), &l), 0);
	cr_assert_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	return l;
}

Test(lease, nobody_else_can_own_it_until_the_deadline)
{
	paxshm_lock_handle *l = acquired("k");

	cr_expect_eq(paxshm_lock_check(l), 0, "without end");
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), 0);
	testbed_lease(NS_PER_MS);
	while (paxshm_lock_check(l) == 0)
		usleep(100);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH);
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), 0, "renewed: it was ours all the time");
}

/* Suspended for an hour: CLOCK_MONOTONIC has not moved, and stands an hour further behind CLOCK_REALTIME. */
Test(lease, trap_12_the_clock_goes_on_while_the_machine_is_suspended)
{
	paxshm_lock_handle *l = acquired("k");

	testbed_lease(3600 * NS_PER_S);
	testbed_slept(3600);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH, "for CLOCK_MONOTONIC it has an hour left");
	cr_expect_eq(paxshm_lock_release(l), -ENETUNREACH);
	cr_expect_eq(paxshm_lock_acquire(l,
					 &(struct paxshm_acquire){ .size = sizeof(struct paxshm_acquire),
								   .no_quorum = PAXSHM_RETURN },
					 NULL),
		     -ENETUNREACH);
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	cr_expect_eq(paxshm_lock_check(l), 0);
}

/* Near the end the exact clock decides, and the margin is a quarter of the lease. */
Test(lease, the_margin_is_a_quarter_of_the_lease_and_within_it_the_exact_clock_is_asked)
{
	paxshm_lock_handle *l = acquired("k");

	testbed_lease(600 * NS_PER_S); /* of an hour */
	cr_expect_eq(paxshm_lock_check(l), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	atom_store_release(&testbed.tables->deadline_boot_ns, sys_boot_ns() - 1);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH);
	atom_store_release(&testbed.tables->host_lease_ns, 1200 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), 0, "no more within it");
}

/* Each word as the agent stores it, one by one, from a life to the next and into its own suspension. */
Test(lease, trap_30_a_lease_of_the_next_life_revives_nothing)
{
	uint64_t *deadline_ns = &testbed.tables->deadline_ns, *incarnation = &testbed.tables->incarnation;
	paxshm_lock_handle *l = acquired("k");

	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), 0);
	testbed_lease(0);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH);
	atom_store_release(deadline_ns, 0ull);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH);
	atom_store_release(incarnation, 0ull);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	atom_store_release(incarnation, LIFE + 1);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	testbed_lease(3600 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), -ESTALE);
	testbed_lease(0);
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
	testbed_lease(NEVER);
	cr_expect_eq(paxshm_lock_release(l), -ESTALE);
	cr_expect_eq(testbed_owner("k"), 1, "nor may it be released over a later owner");
}

#if STEP_WORKS
static unsigned long switch_at;
static int looked;

static void look_at_life(void)
{
	looked = lease_state(session, LIFE);
}

/* The agent's stores, all of them between two instructions of whoever looks. */
static void begin_next_life(unsigned long n)
{
	if (n != switch_at)
		return;
	step_end();
	atom_store_release(&testbed.tables->deadline_boot_ns, 0ull);
	atom_store_release(&testbed.tables->deadline_ns, 0ull);
	atom_store_release(&testbed.tables->incarnation, 0ull);
	atom_store_release(&testbed.tables->incarnation, LIFE + 1);
	atom_store_release(&testbed.tables->deadline_boot_ns, NEVER);
	atom_store_release(&testbed.tables->deadline_ns, NEVER);
}

/* A life that was suspended before the look began has no lease at any time of it. */
Test(lease, trap_30_wherever_the_next_life_begins_within_a_look)
{
	bool within = true, unreachable = false, stale = false;

	look_at_life();
	for (switch_at = 0; within; switch_at++) {
		atom_store_release(&testbed.tables->incarnation, LIFE);
		testbed_lease(0);
		step_through(look_at_life, begin_next_life);
		within = atom_load_acquire(&testbed.tables->incarnation) != LIFE;
		cr_assert_neq(looked, 0, "at instruction %lu", switch_at);
		unreachable |= looked == -ENETUNREACH;
		stale |= looked == -ESTALE;
	}
	cr_expect(unreachable && stale, "it fell on both sides");
	cr_expect_gt(switch_at, 20);
}
#endif

Test(lease, a_session_that_is_over_has_lost_all)
{
	paxshm_lock_handle *l = acquired("k");

	testbed_hang_up();
	cr_assert(session_poll_ended(session));
	cr_expect_eq(paxshm_lock_check(l), -ESTALE);
}
