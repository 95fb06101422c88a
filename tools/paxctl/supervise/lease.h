/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease: by when a program must have ended, so that it does not outlive the lease of its host.
 *
 * Used by: locked_command.c, watcher.c and exec.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_LEASE_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_LEASE_H

#include <stdbool.h>

#include "lib/paxshm.h"

struct lease {
	uint64_t end_ms;    /* CLOCK_MONOTONIC: when the program is killed; UINT64_MAX: the lease has no end */
	uint64_t margin_ms; /* from then to the end of the lease */
	uint64_t length_ms;
	bool is_of_pool;
};

/* Returns 0, -ESTALE if the host has given its lease up, or the error of paxshm_status(). After an error *lease stays
 * as it was read last, and still counts: other hosts wait until it has ended. */
int lease_read(paxshm_session *s, struct lease *lease);

/* The time between SIGTERM and SIGKILL. It is limited, because little more than half is left of a lease that is renewed
 * on time. */
uint64_t lease_grace_ms(uint64_t length_ms, uint64_t wanted_ms);

#endif
