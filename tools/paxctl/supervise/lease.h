/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease: computes the time by which a program must have ended, so that it does not outlive its host's lease.
 *
 * Used by: locked_command.c, watcher.c, exec.c and exec_proxy.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_LEASE_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_LEASE_H

#include "lib/paxshm.h"

struct lease {
	uint64_t end_ms; /* CLOCK_MONOTONIC: when the program is killed; UINT64_MAX: the lease has no end */
	uint64_t length_ms;
	bool is_of_pool;
};

/* Returns 0, -ESTALE if the host has given its lease up, or the error of paxshm_status(). After an error *lease is
 * unchanged and still valid, because other hosts wait until that lease has expired. */
int lease_read(paxshm_session *s, struct lease *lease);

/* Returns the time between SIGTERM and SIGKILL: `wanted_ms`, but at most half a lease. Even a lease that is renewed on
 * time may have little more than half of its length left. */
uint64_t lease_grace_ms(uint64_t length_ms, uint64_t wanted_ms);
/* Returns the time from `end_ms` until halfway between the fence's pause and the end of the lease. */
uint64_t lease_fence_ms(uint64_t length_ms);

#endif
