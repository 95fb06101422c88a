/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bias: biased locking. Most handles are used by one thread. That thread enters its handle without the mutex and
 * without an atomic read-modify-write. When a second thread uses the handle, that thread bears the cost of revoking the
 * bias.
 *
 *   thread   the thread that may enter alone, or BIAS_NOBODY. Written once, under the mutex
 *   inside   1 while that thread is in the handle: a few instructions that neither take a lock nor wait
 *   shared   unless it is 0, all threads take the mutex. BIAS_DEFERRED → 0 → BIAS_SHARED, under the mutex
 *
 * The thread stores `inside`, then loads `shared`; another one stores `shared`, then loads `inside`. Between its two
 * steps the other one calls membarrier(2), which makes every thread of the process execute a full barrier. So either
 * the thread sees `shared`, or the other one sees `inside` and waits until it is 0.
 *
 * A handle is BIAS_DEFERRED until its first acquire after the process has registered for that system call. It stays so
 * under ThreadSanitizer, which does not know this barrier.
 */
#ifndef PAXSHM_LIB_KEY_BIAS_H
#define PAXSHM_LIB_KEY_BIAS_H

#include <pthread.h>

#include "shm/atom.h"
#include "lib/base/base.h"

#define BIAS_NOBODY UINT64_MAX

enum { BIAS_SHARED = 1, BIAS_DEFERRED };

struct bias {
	uint64_t thread;
	uint32_t inside, shared;
};

/* These are NULL unless the program has ThreadSanitizer. */
extern void __tsan_acquire(void *address) __attribute__((weak));
extern void __tsan_release(void *address) __attribute__((weak));

/* Identifies the calling thread by its thread pointer, which is in a register. A new thread may get the pointer of one
 * that has ended, and so inherit its bias; that is safe, because the old thread cannot be inside. A thread-local
 * variable would cost a call each time, or static TLS space, which may be exhausted when dlopen(3) loads the
 * library. */
static inline uint64_t bias_this_thread(void)
{
#if defined(__x86_64__) && !defined(__ILP32__)
	uint64_t thread;

	__asm__("mov %%fs:0, %0" : "=r"(thread));
	return thread;
#elif defined(__aarch64__)
	return (uint64_t)(uintptr_t)__builtin_thread_pointer();
#else
	return (uint64_t)(uintptr_t)pthread_self();
#endif
}

/* Registers the process for membarrier(2). Returns false if that barrier is not available. */
bool bias_register(void);

/* Returns whether bias_register() will be fast. In a process with several threads, the first registration waits about
 * 10 ms for an RCU grace period. */
bool bias_registers_at_once(void);

/* Tries to enter the handle without the mutex. After true, this thread is alone in the handle until bias_leave(). */
static inline bool bias_enter(struct bias *b)
{
	if (unlikely(atom_load_relaxed(&b->thread) != bias_this_thread()) || unlikely(atom_load_relaxed(&b->shared)))
		return false;
	atom_store_relaxed(&b->inside, 1u);
	/* This orders the compiler only; membarrier(2) in bias_share() orders the processor. */
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
	if (unlikely(atom_load_relaxed(&b->shared))) {
		atom_store_release(&b->inside, 0u);
		return false;
	}
	return true;
}

static inline void bias_leave(struct bias *b)
{
	atom_store_release(&b->inside, 0u); /* pairs with the acquire in bias_share() */
}

/* ---- the caller holds the mutex ---- */

/* From now on all threads take the mutex. Waits until the thread that was inside has left. */
void bias_share(struct bias *b);

/* Biases an unused handle to this thread. If the handle is biased to another thread, it becomes shared. */
static inline void bias_claim(struct bias *b)
{
	if (b->shared == BIAS_SHARED || b->thread == bias_this_thread())
		return;
	if (b->thread != BIAS_NOBODY)
		bias_share(b);
	else
		atom_store_relaxed(&b->thread, bias_this_thread());
}

#endif
