/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/key/bias.h"

#include <linux/membarrier.h>
#include <sched.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "lib/process/process_stat.h"

#define TURNS_BEFORE_NAP 100u

static bool membarrier(int command)
{
	return syscall(SYS_membarrier, command, 0, 0) == 0;
}

/* In a program with ThreadSanitizer, all acquires and releases take the session's mutex. The sanitizer sees that mutex
 * even if the library is not instrumented, and so learns the order of the holders. */
bool bias_register(void)
{
	return !__tsan_acquire && membarrier(MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED);
}

/* The barrier succeeds only if the process is registered already, so it serves as the test for that. */
bool bias_registers_at_once(void)
{
	struct process_stat self;

	return membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED) || process_stat_read("/proc/self/stat", &self) < 0 ||
	       self.threads == 1;
}

static void nap(void)
{
	nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
}

/* Makes all threads execute a barrier. After registration, membarrier(2) fails only if a seccomp filter has since
 * forbidden it. A sleep of 1 ms then substitutes, because a store leaves a processor's buffer within a microsecond. */
static void barrier_everywhere(void)
{
	if (!membarrier(MEMBARRIER_CMD_PRIVATE_EXPEDITED))
		nap();
}

void bias_share(struct bias *b)
{
	uint32_t was = b->shared;

	if (was == BIAS_SHARED)
		return;
	atom_store_seq_cst(&b->shared, BIAS_SHARED);
	if (was == BIAS_DEFERRED)
		return;
	barrier_everywhere();
	/* Acquire: pairs with the release in bias_leave(). The thread inside may have been preempted. */
	for (unsigned turn = 0; atom_load_acquire(&b->inside); turn++)
		if (turn < TURNS_BEFORE_NAP)
			sched_yield();
		else
			nap();
}
