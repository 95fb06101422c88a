/* SPDX-License-Identifier: Apache-2.0 */
/* breakdown: splits the time of an acquire into steps, for `paxbench quorum --breakdown`. The local agent puts time
 * stamps on each request with the flag PAXSHM_STAMPS. The mean times between the stamps add up to the total. */
#ifndef PAXSHM_BENCH_CASES_BREAKDOWN_H
#define PAXSHM_BENCH_CASES_BREAKDOWN_H

#include "bench/harness/case.h"
#include "bench/harness/client.h"

/* Measures acquires on a host with this role, and reports a row for each step. Row names begin with `name`. */
void breakdown(struct bench *b, enum role role, const char *name);

#endif
