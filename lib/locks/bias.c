/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/locks/bias.h"

#include <linux/membarrier.h>
#include <sched.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define TURNS_BEFORE_NAP 100u

bool bias_register(void)
{
#ifdef __SANITIZE_THREAD__
	return false;
#else
	return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
#endif
}

static void nap(void)
{
	nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
}

/* After the registration this fails only if a filter forbids the call since. A store stays in a processor's buffer
 * for less than a microsecond: a pause a thousand times as long takes its place. */
static void barrier_everywhere(void)
{
	if (syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) != 0)
		nap();
}

void bias_share(struct bias *b)
{
	if (b->shared)
		return;
	atom_store_seq_cst(&b->shared, 1u);
	barrier_everywhere();
	/* Acquire: pairs with the release in bias_leave(). The thread inside may have been preempted. */
	for (unsigned turn = 0; atom_load_acquire(&b->inside); turn++)
		if (turn < TURNS_BEFORE_NAP)
			sched_yield();
		else
			nap();
}
