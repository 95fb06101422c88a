/* SPDX-License-Identifier: Apache-2.0 */
/*
 * picture: what `paxbench peers --plot` draws: the works of a job and the cold acquire, on logarithmic scales.
 *
 * Used by: peers.
 */
#ifndef PAXSHM_BENCH_PEERS_PICTURE_H
#define PAXSHM_BENCH_PEERS_PICTURE_H

#include "bench/peers/comparison.h"

/* DIR/peers.svg, by gnuplot. 0, or -errno and a line on standard error. */
int picture_draw(const struct comparison *c, const char *dir);

#endif
