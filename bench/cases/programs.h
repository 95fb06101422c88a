/* SPDX-License-Identifier: Apache-2.0 */
/* programs: runs a thousand programs under names on one host. It measures the time to start each, the memory of its
 * guard, and the processor time that all of them use while idle. */
#ifndef PAXSHM_BENCH_CASES_PROGRAMS_H
#define PAXSHM_BENCH_CASES_PROGRAMS_H

#include "bench/harness/case.h"

#define PROGRAMS_SETTINGS "sessions=1100" /* one session for each program, and a few for paxbench */

/* Runs the measurement, and reports its rows. Returns 0, or prints an error and returns -errno. */
int programs_measure(struct bench *b);

#endif
