/* SPDX-License-Identifier: Apache-2.0 */
/* throughput: a group of many workers that acquire and release locks. */
#ifndef PAXSHM_BENCH_CASES_THROUGHPUT_H
#define PAXSHM_BENCH_CASES_THROUGHPUT_H

#include "bench/harness/case.h"

enum spread { SPREAD_VOTERS, SPREAD_LEADER };

enum keys { KEYS_FRESH, KEYS_OWN, KEYS_HOT };

struct crowd {
	const struct bench_cluster *cluster;
	enum spread spread;
	enum keys keys;
};

/* Starts as many workers as --processes says, and returns their series of samples. `crowd` must outlive that. */
struct series *crowd_series(const struct bench *b, const struct crowd *crowd, const char *name);

#endif
