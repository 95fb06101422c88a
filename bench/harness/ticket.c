/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "bench/harness/ticket.h"

#include <sched.h>
#include <unistd.h>

/* Waiters spin like sys_spin_while() of shm/sys.c, but never suspend spinning after a slow sched_yield(). */
#define FEW_CORES 4
#define TURNS_BEFORE_YIELD 64u
#define SPIN_LEAST 32u

static unsigned worth = 1024;
static int cores;

static void pause_turn(void)
{
#if defined(__x86_64__) || defined(__i386__)
	__builtin_ia32_pause();
#elif defined(__aarch64__)
	__asm__ volatile("yield");
#endif
}

/* Returns whether the holder can run on another core while this process spins. */
static bool others_run(void)
{
	static long online;

	if (!online)
		online = sysconf(_SC_NPROCESSORS_ONLN);
	return online != 1;
}

static int cores_known(void)
{
	cpu_set_t set;

	if (!cores)
		cores = sched_getaffinity(0, sizeof(set), &set) == 0 ? CPU_COUNT(&set) : FEW_CORES + 1;
	return cores;
}

static bool spin_while(const uint32_t *word, uint32_t value)
{
	unsigned most = MIN(TICKET_SPIN, worth);
	int n = cores_known();

	if (load_acquire(word) != value)
		return true;
	if (!others_run())
		return false;
	for (unsigned i = 1; i <= most; i++) {
		if (n <= FEW_CORES && i % TURNS_BEFORE_YIELD == 0)
			sched_yield();
		else
			pause_turn();
		if (load_acquire(word) != value) {
			if (worth < 1u << 20)
				worth *= 2;
			return true;
		}
	}
	worth = MAX(worth / 2, SPIN_LEAST);
	return false;
}

/* Aligns ticket_lock() and ticket_unlock() to a cache line. Left to the linker, their speed varies from build to build
 * between 2 and 3.5 million acquisitions a second. */
#define STEADY __attribute__((aligned(64)))

STEADY uint32_t ticket_lock(struct ticket *t, uint32_t places)
{
	uint32_t number = add_acq_rel(&t->drawn, 1u), turn = number << 1, seen;
	uint32_t *word = &t->place[number & (places - 1)].word;

	while (((seen = load_acquire(word)) & ~1u) != turn) {
		if (!(seen & 1) && spin_while(word, seen))
			continue;
		/* Set bit 0 before sleeping. The holder sees it when it writes the next ticket, and wakes us. */
		if ((seen & 1) ||
		    __atomic_compare_exchange_n(word, &seen, seen | 1, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
			futex_wait(word, seen | 1);
	}
	return number;
}

STEADY void ticket_unlock(struct ticket *t, uint32_t places, uint32_t number)
{
	uint32_t *next = &t->place[(number + 1) & (places - 1)].word;

	/* Wake all sleepers: in the array lock there is at most one, and in the ticket lock each checks its ticket. */
	if (swap_acq_rel(next, (number + 1) << 1) & 1)
		futex_wake(next, INT32_MAX);
}
