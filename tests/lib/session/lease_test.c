/* SPDX-License-Identifier: Apache-2.0 */
/* Tests of what the library's calls report about the host's lease. They check it without the agent. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <errno.h>
#include <sys/syscall.h>

#include "lib/key/handle.h"
#include "lib/process/process_stat.h"
#include "lib/session/lease.h"
#include "shm/atom.h"
#include "shm/sys.h"
#include "shm/voter_failure.h"
#include "tests/lib/one_session.h"
#include "tests/shm/step.h"

#define INCARNATION testbed.incarnation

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

/* The machine is suspended for an hour. CLOCK_MONOTONIC does not advance, but the lease must end all the same. */
Test(lease, the_clock_goes_on_while_the_machine_is_suspended)
{
	paxshm_lock_handle *l = acquired("k");

	testbed_lease(3600 * NS_PER_S);
	testbed_slept(3600);
	testbed_heard(sys_now_ns(), false);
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

/* In the last quarter of a lease, the library must read the exact CLOCK_BOOTTIME and not the coarse clocks. */
Test(lease, the_margin_is_a_quarter_of_the_lease_and_within_it_the_exact_clock_is_asked)
{
	paxshm_lock_handle *l = acquired("k");

	testbed_lease(600 * NS_PER_S); /* ten minutes are left of a lease of an hour */
	cr_expect_eq(paxshm_lock_check(l), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	cr_expect_eq(paxshm_lock_acquire(l, NULL, NULL), 0);
	atom_store_release(&testbed.tables->deadline_boot_ns, sys_boot_ns() - 1);
	cr_expect_eq(paxshm_lock_check(l), -ENETUNREACH);
	atom_store_release(&testbed.tables->host_lease_ns, 1200 * NS_PER_S);
	cr_expect_eq(paxshm_lock_check(l), 0, "no more within it");
}

/* The test repeats the agent's stores one by one, from one incarnation to the next. The old lock must stay invalid. */
Test(lease, a_lease_of_the_next_life_revives_nothing)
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
	atom_store_release(incarnation, INCARNATION + 1);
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

static void check_incarnation(void)
{
	looked = lease_state(session, INCARNATION);
}

/* Begins the next incarnation at instruction `switch_at` of a lease check: all the agent's stores happen there. */
static void begin_next_incarnation(unsigned long n)
{
	if (n != switch_at)
		return;
	step_end();
	atom_store_release(&testbed.tables->deadline_boot_ns, 0ull);
	atom_store_release(&testbed.tables->deadline_ns, 0ull);
	atom_store_release(&testbed.tables->incarnation, 0ull);
	atom_store_release(&testbed.tables->incarnation, INCARNATION + 1);
	atom_store_release(&testbed.tables->deadline_boot_ns, NEVER);
	atom_store_release(&testbed.tables->deadline_ns, NEVER);
}

/* A check of a suspended incarnation must fail, at whichever of its instructions the next incarnation begins. */
Test(lease, wherever_the_next_life_begins_within_a_look)
{
	bool within = true, unreachable = false, stale = false;

	check_incarnation();
	for (switch_at = 0; within; switch_at++) {
		atom_store_release(&testbed.tables->incarnation, INCARNATION);
		testbed_lease(0);
		step_through(check_incarnation, begin_next_incarnation);
		within = atom_load_acquire(&testbed.tables->incarnation) != INCARNATION;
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

/* ---- after a pause: the lease has ended, and the agent has not missed the quorum ---- */

static paxshm_lock_handle *held;
static paxshm_once *once;

static struct {
	pthread_t thread;
	int (*call)(void);
	pid_t id;
	int result;
	bool has_returned;
} caller;

static void *run_caller(void *unused)
{
	atom_store_release(&caller.id, (pid_t)syscall(SYS_gettid));
	caller.result = caller.call();
	atom_store_release(&caller.has_returned, true);
	return unused;
}

static bool caller_sleeps(void)
{
	pid_t id = atom_load_acquire(&caller.id);
	struct process_stat stat;

	return id && process_stat(id, &stat) && stat.state == 'S';
}

/* Starts `call` in a thread, and waits until the call sleeps or has returned. */
static void call_in_thread(int (*call)(void))
{
	memset(&caller, 0, sizeof(caller));
	caller.call = call;
	cr_assert_eq(pthread_create(&caller.thread, NULL, run_caller, NULL), 0);
	while (!caller_sleeps() && !atom_load_acquire(&caller.has_returned))
		usleep(100);
}

static void call_after_pause(int (*call)(void))
{
	session->pause_patience_ns = NEVER;
	testbed_lease(0);
	call_in_thread(call);
}

static int result_of_call(void)
{
	pthread_join(caller.thread, NULL);
	return caller.result;
}

static int result_after_renewal(int (*call)(void))
{
	call_after_pause(call);
	testbed_lease(NEVER);
	return result_of_call();
}

static int release(void)
{
	return paxshm_lock_release(held);
}

static int acquire_again(void)
{
	held->acquirer = bias_this_thread(); /* as if this thread had acquired it */
	return paxshm_lock_acquire(held, NULL, NULL);
}

static int write_value(void)
{
	return paxshm_lock_set_value(held, "1", 1);
}

static int read_value(void)
{
	char value;
	size_t len;

	return paxshm_lock_value(held, &value, 1, &len);
}

static int unregister(void)
{
	return paxshm_unregister(session, "n", 1);
}

static int end_once(void)
{
	return paxshm_once_end(once, 1);
}

Test(lease, the_calls_of_a_holder_wait_for_the_renewal_after_a_pause)
{
	held = acquired("k");
	cr_expect_eq(result_after_renewal(acquire_again), 0);
	cr_expect_eq(result_after_renewal(write_value), 0);
	cr_expect_eq(result_after_renewal(read_value), 0);
	cr_expect_eq(result_after_renewal(release), 0);
	cr_expect_eq(result_after_renewal(release), 0);
	cr_expect_eq(testbed_owner("k"), 0);
	cr_assert_eq(paxshm_register(session, "n", 1), 0);
	cr_expect_eq(result_after_renewal(unregister), 0);
}

Test(lease, work_that_ends_after_a_pause_gets_its_marker)
{
	char marker[sizeof(testbed.dir) + 8];

	snprintf(marker, sizeof(marker), "%s/done", testbed.dir);
	cr_assert_eq(paxshm_once_begin(session, marker, NULL, NULL, &once), 1);
	cr_expect_eq(result_after_renewal(end_once), 0);
	cr_expect_eq(unlink(marker), 0);
}

Test(lease, other_calls_do_not_block_while_a_release_waits)
{
	struct paxshm_acquire at_once = { .size = sizeof(at_once), .flags = PAXSHM_NOWAIT };
	struct paxshm_acquire limited = { .size = sizeof(limited), .deadline_ns = paxshm_deadline_ms(3600000) };
	paxshm_lock_handle *other = acquired("j");

	held = acquired("k");
	call_after_pause(release);
	cr_expect_eq(paxshm_lock_check(other), -ENETUNREACH);
	cr_expect_eq(paxshm_lock_acquire(other, &at_once, NULL), -ENETUNREACH);
	cr_expect_eq(paxshm_lock_acquire(other, &limited, NULL), -ENETUNREACH);
	cr_expect_eq(paxshm_lock_unref(held), 0, "it needs the mutex");
	testbed_lease(NEVER);
	cr_expect_eq(result_of_call(), 0);
}

Test(lease, a_release_reports_a_lock_that_was_lost_in_the_pause)
{
	held = acquired("k");
	call_after_pause(release);
	testbed_down();
	cr_expect_eq(result_of_call(), -ESTALE);
}

Test(lease, a_cancel_ends_the_wait_of_a_release)
{
	held = acquired("k");
	call_after_pause(release);
	paxshm_cancel(session);
	cr_expect_eq(result_of_call(), -ENETUNREACH);
	cr_expect_eq(testbed_owner("k"), 0);
}

Test(lease, a_release_does_not_wait_on_a_host_that_is_cut_off)
{
	held = acquired("k");
	session->pause_patience_ns = NEVER;
	testbed_cut_off();
	cr_expect_eq(release(), -ENETUNREACH);
}

Test(lease, a_release_waits_for_hosts_that_continue_more_than_a_lease_later)
{
	held = acquired("k");
	call_after_pause(release);
	testbed_cut_off();
	usleep(20000); /* give the releasing thread time to notice the lost quorum */
	testbed_lease(NEVER);
	cr_expect_eq(result_of_call(), 0);
}

Test(lease, after_a_wait_in_vain_no_call_waits_for_the_same_lease)
{
	held = acquired("k");
	cr_assert(acquire_again() == 0 && acquire_again() == 0);
	cr_expect_eq(session->pause_patience_ns, 20 * NS_PER_S);
	session->pause_patience_ns = NS_PER_MS;
	testbed_lease(0);
	cr_expect_eq(release(), -ENETUNREACH);
	session->pause_patience_ns = NEVER;
	cr_expect_eq(release(), -ENETUNREACH);
	testbed_lease(1); /* simulates a renewed lease that expires again at once */
	call_in_thread(release);
	testbed_lease(NEVER);
	cr_expect_eq(result_of_call(), 0);
}

/* ---- in a pool that has stalled ---- */

#define LONG_NS (1000000000 * NS_PER_S) /* a time limit above any uptime: the expired test lease ended at boot */

static void call_in_stall(int (*call)(void), uint64_t patience_ns)
{
	session->stall_patience_ns = patience_ns;
	testbed_cut_off();
	call_in_thread(call);
}

static int result_after_stall(int (*call)(void))
{
	call_in_stall(call, LONG_NS);
	testbed_lease(NEVER);
	return result_of_call();
}

Test(lease, only_a_session_in_a_pool_has_five_minutes_of_patience)
{
	cr_expect_eq(session->stall_patience_ns, 0);
	strcpy(testbed.tables->cluster, "serve-mine-0123abcd");
	paxshm_session *in_pool = testbed_open(10000);

	cr_expect_eq(in_pool->stall_patience_ns, 300 * NS_PER_S);
	testbed_close(in_pool);
}

Test(lease, a_release_in_a_pool_waits_for_the_end_of_a_stall)
{
	held = acquired("k");
	cr_expect_eq(result_after_stall(release), 0);
}

Test(lease, work_that_ends_in_a_stall_gets_its_marker)
{
	char marker[sizeof(testbed.dir) + 8];

	snprintf(marker, sizeof(marker), "%s/done", testbed.dir);
	cr_assert_eq(paxshm_once_begin(session, marker, NULL, NULL, &once), 1);
	cr_expect_eq(result_after_stall(end_once), 0);
	cr_expect_eq(unlink(marker), 0);
}

Test(lease, the_wait_in_a_stall_ends_with_the_patience)
{
	held = acquired("k");
	call_in_stall(release, sys_boot_ns() + 20 * NS_PER_MS);
	cr_expect_eq(result_of_call(), -ENETUNREACH);
	cr_expect_geq(sys_boot_ns(), session->stall_patience_ns);
}

Test(lease, a_cancel_ends_the_wait_in_a_stall)
{
	held = acquired("k");
	call_in_stall(release, LONG_NS);
	paxshm_cancel(session);
	cr_expect_eq(result_of_call(), -ENETUNREACH);
}

Test(lease, a_failure_of_the_voter_ends_the_wait_in_a_stall)
{
	held = acquired("k");
	call_in_stall(release, LONG_NS);
	voter_failure_write(&testbed.arena_segment, testbed.tables, REASON_OTHER, "the disk is full");
	cr_expect_eq(result_of_call(), -ENETUNREACH);
}

Test(lease, the_release_of_a_name_does_not_wait_in_a_stall)
{
	cr_assert_eq(paxshm_register(session, "n", 1), 0);
	testbed_pause(true); /* The agent would publish its quorum again when it reads the release. */
	call_in_stall(unregister, LONG_NS);
	cr_expect_eq(result_of_call(), -ENETUNREACH);
	testbed_pause(false);
}
