/* SPDX-License-Identifier: Apache-2.0 */
/*
 * barrier: finds out whether the cluster has finished what programs have asked of it so far: no host has a command in
 * flight, and all have applied the same slot. After that, every host's tables show the result.
 *
 * It does not wait for timers, such as the release of an idle lock, and may never pass while programs keep the log
 * busy.
 *
 * Tests in C call rig_barrier(); scripts call `barrier` (barrier.sh), which runs barrier_main.c.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_BARRIER_H
#define PAXSHM_TESTS_CLUSTER_RIGS_BARRIER_H

#include <stdbool.h>
#include <stdint.h>

#include "lib/paxshm.h"

/* Brings the host's tables up to date with one round trip to its agent. Returns 0, or an error of paxshm_lookup(). */
int barrier_catch_up(paxshm_session *s);

/* Returns whether these hosts all show the same slot and no command in flight. Reads only shared memory. */
bool barrier_is_quiet(paxshm_session *const sessions[], unsigned n, uint64_t *ret_slot);

/* Checks once that the hosts are idle and caught up. Returns 0, -EAGAIN if they are busy, or another error. */
int barrier_try(paxshm_session *const sessions[], unsigned n);

#endif
