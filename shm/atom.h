/* SPDX-License-Identifier: Apache-2.0 */
/*
 * atom: atomic operations on words of shared memory, the memory order in the name.
 * Words are plain integers of 4 or 8 bytes, so that layouts stay readable from any language.
 */
#ifndef PAXSHM_SHM_ATOM_H
#define PAXSHM_SHM_ATOM_H

#include <stdint.h>

#define atom_load_relaxed(p) __atomic_load_n((p), __ATOMIC_RELAXED)
#define atom_load_acquire(p) __atomic_load_n((p), __ATOMIC_ACQUIRE)
#define atom_load_seq_cst(p) __atomic_load_n((p), __ATOMIC_SEQ_CST)

#define atom_store_relaxed(p, v) __atomic_store_n((p), (v), __ATOMIC_RELAXED)
#define atom_store_release(p, v) __atomic_store_n((p), (v), __ATOMIC_RELEASE)
#define atom_store_seq_cst(p, v) __atomic_store_n((p), (v), __ATOMIC_SEQ_CST)

/* Each returns the value from before. */
#define atom_add_relaxed(p, v) __atomic_fetch_add((p), (v), __ATOMIC_RELAXED)
#define atom_add_release(p, v) __atomic_fetch_add((p), (v), __ATOMIC_RELEASE)
#define atom_add_seq_cst(p, v) __atomic_fetch_add((p), (v), __ATOMIC_SEQ_CST)
#define atom_or_seq_cst(p, v) __atomic_fetch_or((p), (v), __ATOMIC_SEQ_CST)
#define atom_and_seq_cst(p, v) __atomic_fetch_and((p), (v), __ATOMIC_SEQ_CST)
#define atom_exchange_seq_cst(p, v) __atomic_exchange_n((p), (v), __ATOMIC_SEQ_CST)

/* Compare and swap: true: *p held `expected` and holds `value` now. */
static inline bool atom_cas_acq_rel(uint64_t *p, uint64_t expected, uint64_t value)
{
	return __atomic_compare_exchange_n(p, &expected, value, false, __ATOMIC_ACQ_REL, __ATOMIC_RELAXED);
}

static inline bool atom_cas_release(uint64_t *p, uint64_t expected, uint64_t value)
{
	return __atomic_compare_exchange_n(p, &expected, value, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED);
}

/* Like atom_cas_acq_rel(), but on failure it stores the current value in *expected. */
static inline bool atom_try_acq_rel(uint64_t *p, uint64_t *expected, uint64_t value)
{
	return __atomic_compare_exchange_n(p, expected, value, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE);
}

#define atom_try_pointer_release(p, expected, v) \
	__atomic_compare_exchange_n((p), (expected), (v), false, __ATOMIC_RELEASE, __ATOMIC_RELAXED)

static inline bool atom_cas_seq_cst(uint64_t *p, uint64_t expected, uint64_t value)
{
	return __atomic_compare_exchange_n(p, &expected, value, false, __ATOMIC_SEQ_CST, __ATOMIC_RELAXED);
}

#define atom_fence_acquire() __atomic_thread_fence(__ATOMIC_ACQUIRE)
#define atom_fence_release() __atomic_thread_fence(__ATOMIC_RELEASE)
#define atom_fence_seq_cst() __atomic_thread_fence(__ATOMIC_SEQ_CST)

/* The writer's side of a sequence counter, which is odd during a change. A store, even with seq_cst, does not keep
 * later plain stores behind it on Arm or POWER: the fence does. It pairs with the acquire before a reader's second
 * look. */
static inline void atom_change_begin(uint64_t *counter)
{
	atom_store_relaxed(counter, *counter | 1);
	atom_fence_release();
}

static inline void atom_change_end(uint64_t *counter)
{
	atom_store_release(counter, *counter + 1);
}

/* One turn of a spin. Callers count turns, so a turn must take some tens of nanoseconds on every processor. */
static inline void atom_pause(void)
{
#if defined(__x86_64__) || defined(__i386__)
	__builtin_ia32_pause();
#elif defined(__aarch64__)
	/* YIELD does nothing on a core without SMT. ISB waits for the pipeline to drain. */
	__asm__ volatile("isb\n\tisb" ::: "memory");
#elif defined(__powerpc64__)
	/* Low SMT priority, for 16 ticks of the 512 MHz time base; then normal priority again. */
	uint64_t begin, now;

	__asm__ volatile("or 1,1,1\n\tmfspr %0,268" : "=r"(begin));
	do
		__asm__ volatile("mfspr %0,268" : "=r"(now));
	while (now - begin < 16);
	__asm__ volatile("or 2,2,2" ::: "memory");
#else
	for (volatile unsigned i = 0; i < 32; i++)
		;
#endif
}

#endif
