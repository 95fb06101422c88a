/* SPDX-License-Identifier: Apache-2.0 */
/*
 * throughput: a crowd of processes that acquire and release locks, for whoever measures it.
 *
 * Used by: the cases throughput and sealed.
 */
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

/* As many processes as --processes says; `crowd` must stay. */
struct series *crowd_series(const struct bench *b, const struct crowd *crowd, const char *name);

#endif
