/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ticket: fair locks between processes, the plainest there are: a process draws a number and waits for its turn, first
 * spinning, then asleep. They know no death, no lease, no cancellation and no token: that is what they are a limit for.
 *
 *   TICKET_ONE     a ticket lock: all look at one word, whose turn it is (Mellor-Crummey and Scott 1991, section 2.2)
 *   TICKET_PLACES  an array lock: each looks at a line of its own (the same, section 2.3)
 *
 * It spins exactly as the library does, in the same number of turns, and gives its core away as often.
 *
 * Used by: contended, tests.
 */
#ifndef PAXSHM_BENCH_HARNESS_TICKET_H
#define PAXSHM_BENCH_HARNESS_TICKET_H

#include "bench/harness/sync.h"

#define TICKET_ONE 1u
#define TICKET_PLACES 64u /* a power of two; more than there are processes */
#define TICKET_SPIN 2048u /* turns at most: as in shm/gate/gate_wait.c */

/* All zero: free. */
struct ticket {
	_Alignas(64) uint32_t drawn;
	struct {
		_Alignas(64) uint32_t word; /* whose turn it is: ticket << 1; bit 0: somebody sleeps; futex */
	} place[TICKET_PLACES];
};

/* The number to be handed to ticket_unlock(). `places`: TICKET_ONE or TICKET_PLACES, for all who use it. */
uint32_t ticket_lock(struct ticket *t, uint32_t places);
void ticket_unlock(struct ticket *t, uint32_t places, uint32_t number);

#endif
