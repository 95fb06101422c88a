/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ticket: the simplest fair locks between processes. A process takes a ticket and waits for its turn, first spinning
 * and then asleep. They serve as a baseline because they handle no deaths, leases, cancellation or tokens.
 *
 *   TICKET_ONE      a ticket lock: all waiters watch one word (Mellor-Crummey and Scott 1991, section 2.2)
 *   TICKET_PLACES   an array lock: each waiter watches its own cache line (the same paper, section 2.3)
 *
 * They spin for as many iterations as libpaxshm does, and yield the core as often.
 */
#ifndef PAXSHM_BENCH_HARNESS_TICKET_H
#define PAXSHM_BENCH_HARNESS_TICKET_H

#include "bench/harness/sync.h"

#define TICKET_ONE 1u
#define TICKET_PLACES 64u /* a power of two above the number of processes */
#define TICKET_SPIN 2048u /* the most iterations of a spin, as in shm/gate/gate_wait.c */

/* A zeroed lock is free. */
struct ticket {
	alignas(64) uint32_t drawn;
	struct {
		alignas(64) uint32_t word; /* a futex: the current ticket << 1; bit 0 is set if a waiter sleeps */
	} place[TICKET_PLACES];
};

/* Acquires the lock, and returns the number for ticket_unlock(). `places` is always TICKET_ONE or TICKET_PLACES. */
uint32_t ticket_lock(struct ticket *t, uint32_t places);
void ticket_unlock(struct ticket *t, uint32_t places, uint32_t number);

#endif
