/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quorum: the process that acquires locks on which the cluster must agree, for whoever measures it.
 *
 * Used by: breakdown, the cases quorum, repair, crowd, catchup, names, message, permit, sealed and spaces.
 */
#ifndef PAXSHM_BENCH_CASES_QUORUM_H
#define PAXSHM_BENCH_CASES_QUORUM_H

#include "bench/harness/cluster.h"
#include "bench/harness/member.h"

#define QUORUM_HELD 256u /* acquired before they are released */

struct quorum_with {
	const struct bench_cluster *cluster;
	enum part part; /* whom it asks */
	int host;       /* the one host that it knows; -1: all */
	bool first;     /* the scheduler prefers it, where this user may ask for that */
	uint32_t limit; /* it takes permits of semaphores with this limit; 0: exclusive locks */
	bool same_key;  /* all its permits are of one semaphore, whose limit must be at least QUORUM_HELD */
	/* Called in the worker for each grant, which its agent stamps then (PAXSHM_STAMPS); NULL: it does not. */
	void (*stamped)(struct worker *w, uint64_t start_ns, const struct paxshm_grant *grant, uint64_t end_ns);
};

/* A crew of one; `with` must stay. */
struct crew_plan quorum_plan(const char *name, const struct quorum_with *with);

#endif
