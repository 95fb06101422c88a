/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>

#include "shm/gate/arena.h"
#include "tests/lib/two_sessions.h"

TestSuite(timing, .init = start, .fini = stop, .timeout = 60);

static struct paxshm_timings timings(void)
{
	struct paxshm_timings t = PAXSHM_INIT(t);

	cr_assert_eq(paxshm_timings(ours, &t), 0);
	return t;
}

#define expect_counts(n_cold, n_wait) \
	do { \
		cr_expect_eq(timings().cold.count, n_cold); \
		cr_expect_eq(timings().wait.count, n_wait); \
	} while (0)

static int acquire(paxshm_lock_handle *l, uint32_t mode, uint32_t flags, uint64_t timeout_ms)
{
	struct paxshm_acquire how = PAXSHM_INIT(how);

	how.mode = mode;
	how.flags = flags;
	how.deadline_ns = timeout_ms ? paxshm_deadline_ms(timeout_ms) : 0;
	return paxshm_lock_acquire(l, &how, NULL);
}

static void *lock_and_unlock(void *l)
{
	cr_expect_eq(acquire(l, PAXSHM_EX, 0, 0), 0);
	cr_expect_eq(paxshm_lock_release(l), 0);
	return NULL;
}

Test(timing, the_first_acquire_is_cold_and_warm_ones_are_not_counted)
{
	expect_counts(0, 0);
	paxshm_lock_handle *l = warm(ours);
	expect_counts(1, 0);
	cr_assert_eq(acquire(l, PAXSHM_EX, 0, 0), 0);
	cr_assert_eq(acquire(l, PAXSHM_EX, 0, 0), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	cr_assert_eq(paxshm_lock_release(l), 0);
	warm(theirs); /* a new handle finds the gate without the agent */
	expect_counts(1, 0);
}

Test(timing, a_wait_for_a_program_of_this_host_counts_with_its_time)
{
	uint64_t began_ns = sys_now_ns();
	paxshm_lock_handle *l = handle(ours);
	pthread_t waiter;

	cr_assert_eq(paxshm_lock(theirs, "k"), 0);
	cr_assert_eq(pthread_create(&waiter, NULL, lock_and_unlock, l), 0);
	while (!atom_load_relaxed(&l->timing.since_ns))
		usleep(1000);
	usleep(5000);
	expect_counts(1, 0);
	cr_assert_eq(paxshm_unlock(theirs, "k"), 0);
	pthread_join(waiter, NULL);

	struct paxshm_timings t = timings();
	expect_counts(1, 1);
	cr_expect_geq(t.wait.sum_us, 5000);
	cr_expect_leq(t.wait.sum_us, (sys_now_ns() - began_ns) / 1000 + 1);
	for (unsigned i = 0; i < PAXSHM_BUCKETS; i++)
		cr_expect_eq(t.wait.buckets[i], t.wait.sum_us <= t.bounds_us[i]);
}

Test(timing, a_wait_for_another_host_counts_when_it_times_out)
{
	testbed_hold("k");
	cr_assert_eq(acquire(handle(ours), PAXSHM_EX, 0, 20), -ETIMEDOUT);
	expect_counts(0, 1);
}

Test(timing, a_refused_try_is_not_counted_and_leaves_no_clock_running)
{
	paxshm_lock_handle *l = handle(ours);

	testbed_hold("k");
	cr_assert_eq(acquire(l, PAXSHM_EX, PAXSHM_NOWAIT, 0), -EBUSY);
	expect_counts(0, 0);
	testbed_free("k");
	cr_assert_eq(acquire(l, PAXSHM_EX, 0, 0), 0);
	expect_counts(1, 0);
}

Test(timing, readers_do_not_wait_for_each_other_and_a_writer_waits_for_them)
{
	warm(ours);
	cr_assert_eq(acquire(handle(ours), PAXSHM_PR, 0, 0), 0);
	expect_counts(2, 0);
	cr_assert_eq(acquire(handle(theirs), PAXSHM_PR, 0, 0), 0); /* a second reader does not ask the agent */
	expect_counts(2, 0);
	cr_assert_eq(acquire(handle(theirs), PAXSHM_EX, 0, 20), -ETIMEDOUT);
	expect_counts(2, 1);
}

Test(timing, a_reader_waits_for_a_writer_of_this_host)
{
	cr_assert_eq(paxshm_lock(theirs, "k"), 0);
	cr_assert_eq(acquire(handle(ours), PAXSHM_PR, 0, 20), -ETIMEDOUT);
	expect_counts(1, 1);
}

Test(timing, names_are_not_counted)
{
	cr_assert_eq(paxshm_register(ours, "n", 1), 0);
	expect_counts(0, 0);
}

Test(timing, buckets_are_cumulative_and_their_bounds_rise)
{
	struct histograms *words = arena_histograms(testbed.arena, testbed.tables);

	for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
		words->cold.buckets[i] = 2;
	struct paxshm_timings t = timings();
	for (unsigned i = 0; i < PAXSHM_BUCKETS; i++) {
		cr_expect_eq(t.cold.buckets[i], 2ull * (i + 1));
		cr_expect(i == 0 || t.bounds_us[i] > t.bounds_us[i - 1]);
	}
	cr_expect_eq(t.cold.count, t.cold.buckets[PAXSHM_BUCKETS - 1]);
	cr_expect_eq(t.bounds_us[PAXSHM_BUCKETS - 1], UINT64_MAX);
}

Test(timing, bad_arguments_are_refused)
{
	struct paxshm_timings t = { 0 };

	cr_expect_eq(paxshm_timings(ours, &t), -EINVAL);
	cr_expect_eq(paxshm_timings(ours, NULL), -EINVAL);
	cr_expect_eq(paxshm_timings(NULL, &t), -EINVAL);
}
