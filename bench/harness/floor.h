/* SPDX-License-Identifier: Apache-2.0 */
/*
 * floor: round trips between two cores that no program with the same means can beat. Both processes poll, so no wake-up
 * is part of a floor, and it repeats where the cost of a wake-up changes from day to day.
 *
 * Used by: the cases, tests.
 */
#ifndef PAXSHM_BENCH_HARNESS_FLOOR_H
#define PAXSHM_BENCH_HARNESS_FLOOR_H

#include "bench/harness/worker.h"

struct crew_plan floor_tcp(void);    /* one byte over TCP on the loopback, and back */
struct crew_plan floor_memory(void); /* one cache line of shared memory each way */

#endif
