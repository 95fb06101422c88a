/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how long sys_spin_while() spins. Time is simulated by counting iterations, so scheduling has no influence. */
#define _GNU_SOURCE
#include <criterion/criterion.h>
#include <sched.h>
#include <unistd.h>

#include "lib/base/clock.h"
#include "shm/atom.h"

static uint32_t answer;
static unsigned turns_to_answer;
static long cores_online = 64;
static unsigned lookups;

static void turn(void)
{
	answer = --turns_to_answer == 0;
}

#define atom_pause() turn()
#define sched_yield() turn()
#define clock_ns(clock) 0
#define sysconf(name) (lookups++, cores_online)
#include "shm/sys.c" /* NOLINT(bugprone-suspicious-include): compiled for simulated time */

static bool finds_answer_after(unsigned turns)
{
	answer = 0;
	turns_to_answer = turns;
	return sys_spin_while(&answer, 0, 100000);
}

static void bind_to_one_core(void)
{
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(sys_core(), &one);
	cr_assert_eq(sched_setaffinity(0, sizeof(one), &one), 0);
}

/* Launchers bind each rank to one core. Spinning still pays then, because the rank waits for other cores. */
Test(busy_wait, a_process_that_is_bound_to_one_core_of_several_spins, .init = bind_to_one_core)
{
	sys_spin_prepare();
	cr_assert(finds_answer_after(200));
}

Test(busy_wait, no_process_spins_on_a_machine_with_one_core, .init = bind_to_one_core)
{
	cores_online = 1;
	sys_spin_prepare();
	cr_assert_not(finds_answer_after(200));
}

/* The C library reads that number from /sys, and a supervisor's first spin may come while lookups hang. */
Test(busy_wait, a_spin_does_not_ask_for_the_number_of_cores, .init = bind_to_one_core)
{
	cr_assert(finds_answer_after(200));
	cr_assert_eq(lookups, 0);
}

Test(busy_wait, a_process_that_has_spun_in_vain_notices_when_answers_become_quick)
{
	unsigned waits = 0;

	for (unsigned i = 0; i < 100; i++)
		cr_assert_not(finds_answer_after(100000));
	while (!finds_answer_after(200))
		cr_assert_lt(++waits, 100);
	cr_assert_gt(waits, 0, "it had stopped spinning");
	for (unsigned i = 0; i < 10; i++)
		cr_assert(finds_answer_after(200));
}
