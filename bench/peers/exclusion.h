/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exclusion: the critical section under one key, in memory that all its programs share. It detects a writer beside
 * another holder, and tells whether the lock has changed hands.
 */
#ifndef PAXSHM_BENCH_PEERS_EXCLUSION_H
#define PAXSHM_BENCH_PEERS_EXCLUSION_H

#include "bench/harness/sync.h"

#define EXCLUSION_BROKEN "two programs held the lock at the same time"
#define EXCLUSION_READER 1u
#define EXCLUSION_WRITER 0x10000u
#define EXCLUSION_SLEEP_NS (100 * NS_PER_US) /* a holder spins for shorter hold times, and sleeps for longer ones */

struct exclusion {
	alignas(64) uint32_t inside; /* the sum of EXCLUSION_READER and EXCLUSION_WRITER of all holders */
	uint32_t last;               /* 1 + the index of the program that held the lock last */
	uint64_t released_ns;        /* when that program began its release, if hand-offs are timed */
};

enum visit { VISIT_AGAIN, VISIT_NEW_HOLDER, VISIT_OVERLAP };

static inline void exclusion_hold(uint64_t ns)
{
	if (ns >= EXCLUSION_SLEEP_NS)
		sleep_ns(ns);
	else if (ns)
		for (uint64_t until = now_ns() + ns; now_ns() < until;)
			;
}

/* Runs the critical section. The caller must hold the lock. */
static inline enum visit exclusion_visit(struct exclusion *e, unsigned program, bool shared, uint64_t hold_ns)
{
	uint32_t own = shared ? EXCLUSION_READER : EXCLUSION_WRITER;
	uint32_t others = add_acq_rel(&e->inside, own);
	bool again = swap_acq_rel(&e->last, program + 1) == program + 1;

	exclusion_hold(hold_ns);
	add_acq_rel(&e->inside, -own);
	if (shared ? others >= EXCLUSION_WRITER : others != 0)
		return VISIT_OVERLAP;
	return again ? VISIT_AGAIN : VISIT_NEW_HOLDER;
}

#endif
