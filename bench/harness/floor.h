/* SPDX-License-Identifier: Apache-2.0 */
/* floor: lower bounds for a round trip between two cores, by TCP and by shared memory. Both processes poll, so a floor
 * contains no wake-up. It is therefore reproducible, although the cost of a wake-up varies from day to day. */
#ifndef PAXSHM_BENCH_HARNESS_FLOOR_H
#define PAXSHM_BENCH_HARNESS_FLOOR_H

#include "bench/harness/worker.h"

struct group_plan floor_tcp(void);    /* one byte over TCP on the loopback, and back */
struct group_plan floor_memory(void); /* one cache line of shared memory each way */

#endif
