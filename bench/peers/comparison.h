/* SPDX-License-Identifier: Apache-2.0 */
/*
 * comparison: the result of `paxbench peers` as one table, with a line for each peer and a column for each work, and
 * with what each peer does not do. It is written as text, as Markdown for the README, and as a picture.
 *
 * Used by: peers.
 */
#ifndef PAXSHM_BENCH_PEERS_COMPARISON_H
#define PAXSHM_BENCH_PEERS_COMPARISON_H

#include "bench/peers/peer.h"

#define PEERS 8u

struct comparison {
	const struct peer *const *peer; /* PEERS of them */
	struct peer_status status[PEERS];
	unsigned programs;           /* of WORK_PROGRAMS */
	double figure[PEERS][WORKS]; /* microseconds for WORK_COLD, else a rate; 0: not measured; NAN: errors */
	double floor[WORKS];         /* 0: there is none */
};

/* Appends it to the rows of the report, in the report's form. */
void comparison_print(const struct comparison *c, struct report *r);

/* DIR/peers.md and DIR/peers.svg. 0, or -errno and a line on standard error. */
int comparison_save(const struct comparison *c, const struct report_header *h, const char *dir);
int comparison_plot(const struct comparison *c, const struct report_header *h, const char *dir);

#endif
