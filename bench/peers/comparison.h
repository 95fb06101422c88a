/* SPDX-License-Identifier: Apache-2.0 */
/* comparison: formats the results of `paxbench peers`. Each placement (placement.h) gets a table, with a line per
 * workload and a column per lock service. Further tables show the ratios, and what each service cannot do.
 *
 * Rows are named peers-WORK-PLACEMENT, without the placement for free. The suffix -frames marks TCP data segments per
 * operation (Linux 4.19 or later; heartbeats included), -pairs pairs per second, and -wait the longest acquire.
 * peers-ratios-PLACEMENT divides paxshm by its closest rival, or by three voters. With --json, an object for each
 * peer follows, with peer, state (measured, missing or failed), why, version, replicates, encrypts and dead_holder.
 */
#ifndef PAXSHM_BENCH_PEERS_COMPARISON_H
#define PAXSHM_BENCH_PEERS_COMPARISON_H

#include "bench/peers/work.h"

#define COMPARISON_RATIOS "ratios" /* stands in for a workload's name in the rows of ratios */

enum { VOTERS, OBSERVERS, SINGLE, FIVE, REDIS, REDIS_REPLICATED, REDIS_QUEUE, ETCD, MPI, FLOCK, RWLOCK, PEERS };

extern const struct peer *const peers[PEERS];

static inline bool comparison_is_paxshm(unsigned peer)
{
	return peer < REDIS;
}

struct comparison {
	const struct report *report; /* contains the measured rows */
	struct peer_status status[PEERS];
	uint64_t delay_ns;
	char no_wire[WORKER_WHY]; /* why the runs with delayed packets were skipped, or "" */
};

struct text {
	char is[WORKER_WHY + 96];
};

/* The extra rows that accompany a workload's main figure. */
enum detail { DETAIL_PAIRS, DETAIL_WAIT, DETAIL_LEADER, DETAIL_FRAMES, DETAILS };

/* These return a row's `bench` field, such as "peers-cold", "peers-ratios-wire" or "peers-cold-frames". */
struct text comparison_bench(enum placement placement, const char *table);
struct text comparison_detail(enum placement placement, unsigned work, enum detail detail);

/* Returns whether this lock service appears in the Markdown table and the chart. */
bool comparison_shows(const struct comparison *c, unsigned peer);

/* Returns a figure in seconds or in operations a second: 0 if it was not measured, and NAN after errors. */
double comparison_figure(const struct comparison *c, enum placement placement, unsigned work, unsigned peer);

/* Formats a result of comparison_figure() with three significant digits: "35.2 us", "22.1k". */
struct text comparison_text(unsigned work, double figure);

/* Returns a copy of the text without the characters that are special in a string of JSON or gnuplot. */
struct text comparison_plain(const char *text);

/* Prints the comparison tables after the report's rows, in the report's output format. */
void comparison_print(const struct comparison *c, struct report *r);

/* Writes peers.md and peers-ratios.md. Returns 0, or prints an error and returns -errno. */
int comparison_save(const struct comparison *c, const char *dir);

#endif
