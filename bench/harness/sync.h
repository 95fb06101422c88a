/* SPDX-License-Identifier: Apache-2.0 */
/* sync: the benchmark's own clock, futex and atomics, so that the baselines use no code of the measured library. */
#ifndef PAXSHM_BENCH_HARNESS_SYNC_H
#define PAXSHM_BENCH_HARNESS_SYNC_H

#include <errno.h>
#include <linux/futex.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "lib/base/clock.h"

#define PS_PER_NS 1000ull
#define NS_PER_US 1000ull

#define load_acquire(p) __atomic_load_n((p), __ATOMIC_ACQUIRE)
#define load_relaxed(p) __atomic_load_n((p), __ATOMIC_RELAXED)
#define store_release(p, v) __atomic_store_n((p), (v), __ATOMIC_RELEASE)
#define store_relaxed(p, v) __atomic_store_n((p), (v), __ATOMIC_RELAXED)
#define swap_acq_rel(p, v) __atomic_exchange_n((p), (v), __ATOMIC_ACQ_REL)
#define or_relaxed(p, v) __atomic_fetch_or((p), (v), __ATOMIC_RELAXED)
#define add_acq_rel(p, v) __atomic_fetch_add((p), (v), __ATOMIC_ACQ_REL)

static inline uint64_t now_ns(void)
{
	return clock_ns(CLOCK_MONOTONIC);
}

static inline void sleep_ns(uint64_t ns)
{
	struct timespec t = timespec_of(ns);

	nanosleep(&t, NULL);
}

static inline void sleep_until_ns(uint64_t at)
{
	struct timespec t = timespec_of(at);

	while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &t, NULL) == EINTR)
		;
}

/* Sleeps while *word equals `value`, for at most `ns`. The futex works between processes. */
static inline void futex_wait_ns(uint32_t *word, uint32_t value, uint64_t ns)
{
	struct timespec most = timespec_of(ns);

	syscall(SYS_futex, word, FUTEX_WAIT, value, &most, NULL, 0);
}

/* Like futex_wait_ns(), with a limit of one second. */
static inline void futex_wait(uint32_t *word, uint32_t value)
{
	futex_wait_ns(word, value, NS_PER_S);
}

/* Wakes up to n waiters, and returns how many it woke. */
static inline long futex_wake(uint32_t *word, int n)
{
	return syscall(SYS_futex, word, FUTEX_WAKE, n, NULL, NULL, 0);
}

#endif
