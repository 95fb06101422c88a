/* SPDX-License-Identifier: Apache-2.0 */
/*
 * conflict: why a lock, a permit or a name cannot be had now: who holds it, or that there is no quorum.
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

/* This host knows of no holder: with a quorum, the request is granted at once. */
bool wanted_is_free(const struct wanted *w);

/* Whether the majority is unreachable. `surely`: as the agent says, which knows it only after a whole lease. */
bool host_is_cut_off(paxshm_session *s, bool surely);

/* Before a wait for a permit: says so if holders or waiters have given another limit. */
void conflict_warn_of_limits(const struct wanted *w);

/* Explains -EBUSY, whose holder is `holder`, or -ETIMEDOUT. Returns EXIT_CONFLICT or EXIT_NO_QUORUM. */
int conflict_report(const struct wanted *w, int rc, const struct paxshm_who *holder);

#endif
