/* SPDX-License-Identifier: Apache-2.0 */
/* quorum: the worker that acquires locks which need consensus. Many cases use it. */
#ifndef PAXSHM_BENCH_CASES_QUORUM_H
#define PAXSHM_BENCH_CASES_QUORUM_H

#include "bench/harness/cluster.h"
#include "bench/harness/client.h"

#define QUORUM_HELD 256u /* the number of locks that the worker acquires before it releases them */

struct quorum_with {
	const struct bench_cluster *cluster;
	enum role role; /* the role of the host that the worker asks */
	int host;       /* the worker opens a session only with this host; -1: with all */
	bool first;     /* the worker raises its scheduling priority, if this user may */
	uint32_t limit; /* the worker takes permits of semaphores with this limit; 0: exclusive locks */
	bool same_key;  /* all permits come from one semaphore, whose limit must be at least QUORUM_HELD */
	/* Unless this is NULL, the worker asks for time stamps (PAXSHM_STAMPS) and calls it for each grant. */
	void (*stamped)(struct worker *w, uint64_t start_ns, const struct paxshm_grant *grant, uint64_t end_ns);
};

/* Returns the plan for group_start() that runs one such worker. `with` must outlive the worker. */
struct group_plan quorum_plan(const char *name, const struct quorum_with *with);

#endif
