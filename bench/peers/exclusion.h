/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exclusion: the critical section under the hot key, in memory that all its programs share. It detects a second holder,
 * and tells whether the lock has changed hands.
 *
 * Used by: cell, mpi_ranks.
 */
#ifndef PAXSHM_BENCH_PEERS_EXCLUSION_H
#define PAXSHM_BENCH_PEERS_EXCLUSION_H

#include <stdbool.h>

#include "bench/harness/sync.h"

/* In the check before the measurement a holder sleeps so long. A lock that excludes nobody then fails at once. */
#define EXCLUSION_CHECK_NS (500 * NS_PER_US)
#define EXCLUSION_BROKEN "two programs held the lock at the same time"

struct exclusion {
	uint32_t inside; /* programs in the critical section */
	uint32_t last;   /* 1 + the program that was there last */
};

enum visit { VISIT_AGAIN, VISIT_NEW_HOLDER, VISIT_OVERLAP };

/* Called with the lock. */
static inline enum visit exclusion_visit(struct exclusion *e, unsigned program, bool checking)
{
	bool alone = add_acq_rel(&e->inside, 1u) == 0;
	bool again = swap_acq_rel(&e->last, program + 1) == program + 1;

	if (checking)
		sleep_ns(EXCLUSION_CHECK_NS);
	add_acq_rel(&e->inside, UINT32_MAX);
	return !alone ? VISIT_OVERLAP : again ? VISIT_AGAIN : VISIT_NEW_HOLDER;
}

#endif
