/* SPDX-License-Identifier: Apache-2.0 */
/* picture: the chart of `paxbench peers --plot`: a job's workloads and the cold acquire, on logarithmic scales. */
#ifndef PAXSHM_BENCH_PEERS_PICTURE_H
#define PAXSHM_BENCH_PEERS_PICTURE_H

#include "bench/peers/comparison.h"

/* Draws DIR/peers.svg with gnuplot. Returns 0, or prints an error and returns -errno. */
int picture_draw(const struct comparison *c, const char *dir);

#endif
