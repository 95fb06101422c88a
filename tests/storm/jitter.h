/* SPDX-License-Identifier: Apache-2.0 */
/*
 * jitter: a build with JITTER=1 appends this file to shm/atom.h. Agents and programs then sometimes pause before they
 * use a shared word, which widens the window of a race from nanoseconds to the length of the pause.
 */
#ifndef PAXSHM_TESTS_STORM_JITTER_H
#define PAXSHM_TESTS_STORM_JITTER_H

#include <errno.h>

#include "lib/base/clock.h"
#include "shm/atom.h"

#define JITTER_PAUSE_MAX_NS 150000u
#define JITTER_EVERY_NS (40 * NS_PER_MS)

/* Each call site pauses about once in JITTER_EVERY_NS, so rare paths pause often, and hot ones stay fast. */
static __attribute__((noinline, unused)) void jitter(void)
{
	static uint64_t next_ns[251], calls;
	uint64_t *next = &next_ns[(uintptr_t)__builtin_return_address(0) % ARRAY_LEN(next_ns)];
	uint64_t now_ns = clock_ns(CLOCK_MONOTONIC_COARSE);

	if (now_ns < atom_load_relaxed(next))
		return;
	uint64_t random = hash_mix(now_ns + atom_add_relaxed(&calls, 1));

	if (random % 4)
		return;
	struct timespec pause = timespec_of(random % JITTER_PAUSE_MAX_NS);
	int saved_errno = errno;

	atom_store_relaxed(next, now_ns + JITTER_EVERY_NS);
	nanosleep(&pause, NULL);
	errno = saved_errno;
}

#undef atom_load_acquire
#undef atom_load_seq_cst
#undef atom_store_seq_cst
#undef atom_add_seq_cst
#undef atom_or_seq_cst
#undef atom_exchange_seq_cst
#define atom_load_acquire(p) (jitter(), __atomic_load_n((p), __ATOMIC_ACQUIRE))
#define atom_load_seq_cst(p) (jitter(), __atomic_load_n((p), __ATOMIC_SEQ_CST))
#define atom_store_seq_cst(p, v) (jitter(), __atomic_store_n((p), (v), __ATOMIC_SEQ_CST))
#define atom_add_seq_cst(p, v) (jitter(), __atomic_fetch_add((p), (v), __ATOMIC_SEQ_CST))
#define atom_or_seq_cst(p, v) (jitter(), __atomic_fetch_or((p), (v), __ATOMIC_SEQ_CST))
#define atom_exchange_seq_cst(p, v) (jitter(), __atomic_exchange_n((p), (v), __ATOMIC_SEQ_CST))
#define atom_cas_acq_rel(...) (jitter(), atom_cas_acq_rel(__VA_ARGS__))
#define atom_cas_seq_cst(...) (jitter(), atom_cas_seq_cst(__VA_ARGS__))
#define atom_try_acq_rel(...) (jitter(), atom_try_acq_rel(__VA_ARGS__))

#endif
