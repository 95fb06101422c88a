/* SPDX-License-Identifier: Apache-2.0 */
/*
 * drawing: programs that draw numbers from a peer's counter as fast as they can. Each number is marked in memory that
 * they share, so a number that is given twice is an error of their series.
 */
#ifndef PAXSHM_BENCH_PEERS_DRAWING_H
#define PAXSHM_BENCH_PEERS_DRAWING_H

#include "bench/peers/peer.h"

struct drawing {
	const struct peer *peer;
	unsigned programs;
	int64_t numbers; /* every number drawn must be below this */
};

/* Starts the programs that use the counter, and returns their series of samples. `d` must live until series_free(). */
struct series *drawing_series(const struct drawing *d);

#endif
