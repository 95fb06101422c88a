/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refusals: checks that a try-lock is refused only if a holder or a waiter conflicts with it at some time during the
 * call. A lock that another host keeps idle is no conflict, unless that host does not answer.
 */
#ifndef PAXSHM_TESTS_SIM_REFUSALS_H
#define PAXSHM_TESTS_SIM_REFUSALS_H

#include "shm/layout.h"

struct sim;
struct host;
struct thread;

struct conflicts {             /* when each kind of conflict with a try-lock was last seen, as simulated time + 1 */
	uint64_t delegated_ns; /* the lock was delegated in an incompatible mode */
	uint64_t blocked_ns;   /* a waiter or the shared holders were incompatible */
};

/* Records what conflicts with the host's pending try-locks. It is called before and after each step of the agent. */
void refusals_watch(struct sim *s, const struct host *h);
void refusals_check(struct sim *s, const struct host *h, const struct thread *t, const struct ring_completion *answer);

#endif
