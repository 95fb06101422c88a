/* SPDX-License-Identifier: Apache-2.0 */
/*
 * timing: counts how long acquires take, in the host's histograms (struct histograms in shm/layout.h).
 *
 * The clock starts when a thread first sleeps in the queue of a gate, or asks the agent. Both cost microseconds anyway.
 * So an acquire that is warm, or that gets the lock while it spins, reads no clock and writes no counter.
 *
 * Used by: lock.c and async.c, while the handle is busy.
 */
#ifndef PAXSHM_LIB_KEY_TIMING_H
#define PAXSHM_LIB_KEY_TIMING_H

#include "lib/key/handle.h"

/* Starts the clock, unless it runs, and notes whether the lock is free for `mode`. Names are not timed. */
void timing_before_request(struct paxshm_lock_handle *l, uint32_t mode);

/* Stops the running clock, and counts the acquire that ends with `rc`. */
void timing_end(struct paxshm_lock_handle *l, int rc);

#endif
