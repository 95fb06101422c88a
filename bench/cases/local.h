/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local: the process that acquires and releases a lock which nobody else requests.
 *
 * Used by: the cases local and spaces.
 */
#ifndef PAXSHM_BENCH_CASES_LOCAL_H
#define PAXSHM_BENCH_CASES_LOCAL_H

#include "bench/harness/cluster.h"
#include "bench/harness/worker.h"

struct local_with {
	const struct bench_cluster *cluster;
	bool deadline; /* each acquire has one */
};

/* A crew of one; `with` must stay. */
struct crew_plan local_plan(const char *name, const struct local_with *with);

#endif
