/* SPDX-License-Identifier: Apache-2.0 */
/* breakdown: splits the time of an acquire into steps, in the loop that the case quorum measures. The local agent
 * stamps each request that asks for it (PAXSHM_STAMPS). The mean times between the stamps add up to the total. */
#ifndef PAXSHM_BENCH_CASES_BREAKDOWN_H
#define PAXSHM_BENCH_CASES_BREAKDOWN_H

#include "bench/harness/case.h"
#include "bench/harness/client.h"

/* Reports the rows "breakdown" for a host with this role. Their names begin with `name`. */
void breakdown(struct bench *b, enum role role, const char *name);

#endif
