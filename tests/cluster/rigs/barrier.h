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

/* One round trip with the agent, after which its tables are no older than the call. 0, or as paxshm_lookup(). */
int barrier_catch_up(paxshm_session *s);

/* Whether none of these hosts shows a command in flight and all show the same slot. Reads shared memory only. */
bool barrier_is_quiet(paxshm_session *const sessions[], unsigned n, uint64_t *ret_slot);

/* One attempt, with a session of each host. 0: passed; -EAGAIN: the hosts are still busy; or as paxshm_lookup(). */
int barrier_try(paxshm_session *const sessions[], unsigned n);

#endif
