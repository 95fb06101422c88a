/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <pthread.h>
#include <sched.h>
#include <sys/wait.h>

#include "bench/peers/placement.h"

static void *rest(void *with)
{
	pause();
	return with;
}

static int cores_of(pthread_t thread)
{
	cpu_set_t set;

	cr_assert_eq(pthread_getaffinity_np(thread, sizeof(set), &set), 0);
	return CPU_COUNT(&set);
}

static void expect_cores(enum placement placement, int cores)
{
	pthread_t other;

	cr_assert_eq(pthread_create(&other, NULL, rest, NULL), 0);
	cr_assert_eq(placement_begin(placement, 0), 0);
	placement_put(getpid(), 1);
	cr_assert_eq(cores_of(pthread_self()), cores);
	cr_assert_eq(cores_of(other), cores);
	cr_assert_eq(waitpid(-1, NULL, WNOHANG), 0, "the spinners run");
	placement_end();
	cr_assert_eq(waitpid(-1, NULL, WNOHANG), -1, "the spinners are gone");
}

Test(placement, a_free_process_keeps_all_cores)
{
	expect_cores(PLACEMENT_FREE, worker_cores());
}

Test(placement, so_does_a_process_on_a_busy_node)
{
	expect_cores(PLACEMENT_BUSY, worker_cores());
}

Test(placement, one_core_holds_all_threads_of_a_process)
{
	expect_cores(PLACEMENT_ONE_CORE, 1);
}
