/* SPDX-License-Identifier: Apache-2.0 */
/* flood: the part of the case `message` that measures acquires during a flood of messages. */
#ifndef PAXSHM_BENCH_CASES_FLOOD_H
#define PAXSHM_BENCH_CASES_FLOOD_H

#include "bench/harness/case.h"

void flood_measure(struct bench *b);

#endif
