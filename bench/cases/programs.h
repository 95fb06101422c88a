/* SPDX-License-Identifier: Apache-2.0 */
/*
 * programs: a thousand programs under names on one host: how long each takes to start, the memory of what guards it,
 * and what all of them cost while nothing happens.
 *
 * Used by: names.
 */
#ifndef PAXSHM_BENCH_CASES_PROGRAMS_H
#define PAXSHM_BENCH_CASES_PROGRAMS_H

#include "bench/harness/case.h"

#define PROGRAMS_SETTINGS "sessions=1100" /* each has one, and paxbench a few */

/* 0, or -errno as of struct bench_case. */
int programs_measure(struct bench *b);

#endif
