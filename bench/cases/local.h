/* SPDX-License-Identifier: Apache-2.0 */
/* local: the worker that acquires and releases an uncontended lock. */
#ifndef PAXSHM_BENCH_CASES_LOCAL_H
#define PAXSHM_BENCH_CASES_LOCAL_H

#include "bench/harness/cluster.h"
#include "bench/harness/worker.h"

struct local_with {
	const struct bench_cluster *cluster;
	bool deadline; /* each acquire gets a deadline */
	bool by_key;   /* the worker calls paxshm_lock(), which takes no deadline, instead of using its handle */
};

/* Returns the plan for group_start() that runs one such worker. `with` must outlive the worker. */
struct group_plan local_plan(const char *name, const struct local_with *with);

#endif
