/* SPDX-License-Identifier: Apache-2.0 */
/*
 * series: what one crew showed in each of five rounds. Everything that belongs to one figure - the
 * path and its limits - is measured together: within each round they take turns of a tenth of a
 * second or less, so that whatever else the machine does meets them alike. A figure is the median of
 * its five rounds; a ratio is the median of the five rounds' own ratios. In an open loop the quantiles are those of all
 * rounds together: a stall meets one round, and all who waited for its end are to be seen.
 *
 * Used by: the cases, report, tests.
 */
#ifndef PAXSHM_BENCH_HARNESS_SERIES_H
#define PAXSHM_BENCH_HARNESS_SERIES_H

#include "bench/harness/worker.h"

#define ROUNDS 5u

struct round {
	struct histogram seen;
	uint64_t done, ns;
};

struct series {
	char name[48];
	struct crew crew;
	uint64_t errors;
	char why[WORKER_WHY]; /* the first of them */
	struct round round[ROUNDS];
};

/* Starts its crew; `plan` NULL: it has none, and series_saw() fills it. Never NULL: what went wrong is among its
 * errors. */
struct series *series_new(const struct crew_plan *plan);
void series_free(struct series *s); /* NULL is fine */

/* Measures them together, each for `seconds`. */
void series_measure(struct series *const *all, unsigned n, double seconds, const char *bench);

/* ---- for cases that order the turns of their crews themselves ---- */

/* One turn of its crew, added to this round. false: it has errors, and did not work if it had them before. */
bool series_turn(struct series *s, unsigned round, uint64_t ns);

/* The end of a turn that was begun with crew_go(): rc and how long it was are crew_halt()'s answer. As
 * series_turn(). */
bool series_take(struct series *s, unsigned round, int rc, uint64_t took_ns);

void series_saw(struct series *s, unsigned round, uint64_t ns); /* one operation that no crew timed */
void series_fail(struct series *s, const char *why);

/* ---- reading a round ---- */

double series_quantile(const struct series *s, unsigned round, double q); /* ps; NAN: nothing seen */
double series_median(const struct series *s, double q);                   /* of all rounds' quantiles */
double series_rate(const struct series *s, unsigned round);               /* operations a second */
uint64_t series_done(const struct series *s); /* operations of all rounds, also where a value covers many */

/* Of those that are no NAN; NAN when none is. */
double median(const double *values, unsigned n);

#endif
