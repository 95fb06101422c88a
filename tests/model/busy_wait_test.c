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

static void turn(void)
{
	answer = --turns_to_answer == 0;
}

#define atom_pause() turn()
#define sched_yield() turn()
#define clock_ns(clock) 0
#define sysconf(name) 64L /* simulate a machine with 64 cores */
#include "shm/sys.c"      /* NOLINT(bugprone-suspicious-include): compiled for simulated time */

static bool finds_answer_after(unsigned turns)
{
	answer = 0;
	turns_to_answer = turns;
	return sys_spin_while(&answer, 0, 100000);
}

/* Launchers bind each rank to one core. Spinning still pays then, because the rank waits for other cores. */
Test(busy_wait, a_process_that_is_bound_to_one_core_of_several_spins)
{
	cpu_set_t one;

	CPU_ZERO(&one);
	CPU_SET(sys_core(), &one);
	cr_assert_eq(sched_setaffinity(0, sizeof(one), &one), 0);
	cr_assert(finds_answer_after(200));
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
