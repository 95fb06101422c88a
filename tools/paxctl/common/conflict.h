/* SPDX-License-Identifier: Apache-2.0 */
/*
 * conflict: explains why a lock, a permit or a name was not acquired: who holds it, or that there is no quorum.
 *
 * Used by: locked_command.c and value_command.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_CONFLICT_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_CONFLICT_H

#include <stdbool.h>

#include "lib/paxshm.h"

struct wanted {
	paxshm_session *s;
	const char *key;
	bool is_name;
	uint32_t limit; /* of the semaphore whose permit is wanted; 0: a lock or a name */
};

/* Returns whether this host knows of no holder, so that a request would be granted at once, given a quorum. */
bool wanted_is_free(const struct wanted *w);

/* Returns whether the majority is unreachable. With `surely`, only the agent's verdict counts, which takes a whole
 * lease. Without it, a quarter of a lease without news from the cluster is enough. */
bool host_is_cut_off(paxshm_session *s, bool surely);

/* Prints a warning if holders or waiters of the semaphore have given another limit. Call it before waiting for a
 * permit. */
void conflict_warn_of_limits(const struct wanted *w);

/* Explains -EBUSY, whose holder is `holder`, or -ETIMEDOUT. Returns EXIT_CONFLICT or EXIT_NO_QUORUM. */
int conflict_report(const struct wanted *w, int rc, const struct paxshm_who *holder);

#endif
