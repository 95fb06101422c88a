/* SPDX-License-Identifier: Apache-2.0 */
/* flood: locks beside many messages: a part of the case `message`. */
#ifndef PAXSHM_BENCH_CASES_FLOOD_H
#define PAXSHM_BENCH_CASES_FLOOD_H

#include "bench/harness/case.h"

void flood_measure(struct bench *b);

#endif
