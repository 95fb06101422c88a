/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quorum: the process that acquires locks on which the cluster must agree, for whoever measures it.
 *
 * Used by: breakdown, the cases quorum, repair, crowd, catchup, names, message, sealed and spaces.
 */
#ifndef PAXSHM_BENCH_CASES_QUORUM_H
#define PAXSHM_BENCH_CASES_QUORUM_H

#include "bench/harness/cluster.h"
#include "bench/harness/member.h"

struct quorum_with {
	const struct bench_cluster *cluster;
	enum part part; /* whom it asks */
	int host;       /* the one host that it knows; -1: all */
	bool first;     /* the scheduler prefers it, where this user may ask for that */
	/* Called in the worker for each grant, which its agent stamps then (PAXSHM_STAMPS); NULL: it does not. */
	void (*stamped)(struct worker *w, uint64_t start_ns, const struct paxshm_grant *grant, uint64_t end_ns);
};

/* A crew of one; `with` must stay. */
struct crew_plan quorum_plan(const char *name, const struct quorum_with *with);

#endif
