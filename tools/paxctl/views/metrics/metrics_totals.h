/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics_totals: counters and histograms of all spaces of this host together.
 *
 * A plain sum would fall whenever a space stops or does not answer. Prometheus takes each fall for a reset, and counts
 * all that remains a second time. So each run takes the previous run's totals, and adds what each space has counted
 * since. It keeps this state in comments of the metrics file, so that state and totals are always replaced together:
 *
 *     # counted * N…       the totals
 *     # counted NAME N…    what a space had counted when it last answered; without such a line: nothing
 *     # counted NAME       the space is older than the totals, and has not answered since they began
 *
 * Used by: paxctl metrics.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_METRICS_TOTALS_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_METRICS_TOTALS_H

#include "tools/paxctl/views/metrics/prometheus.h"
#include "tools/paxctl/spaces/space_survey.h"

#define TOTALS_COUNTS (4 + 2 * (PAXSHM_BUCKETS + 1)) /* four counters, and the buckets and sums of two histograms */

struct space_counts {
	char name[PAXSHM_NAME_BYTES];
	bool is_known;
	uint64_t at[TOTALS_COUNTS];
};

/* Large. All zero: the totals have not begun. */
struct totals {
	struct space_counts all;
	struct space_counts spaces[PAXSHM_SPACES_MAX];
	unsigned n;
};

/* Reads the previous run's state from the metrics file. If it is missing or damaged, the totals have not begun. */
void totals_read(struct totals *ret, const char *path);
void totals_write(const struct totals *t, FILE *out);

/* Adds to `before` what the spaces have counted since. New totals start at 0 and not at the current sum, because
 * Prometheus may have seen greater totals from a file that was lost. */
void totals_advance(struct totals *ret, const struct totals *before, const struct space_survey *survey);
/* Computes the plain sum over the spaces that answer, for output that has no file to keep state in. */
void totals_sum(struct totals *ret, const struct space_survey *survey);

/* Prints nothing unless the totals have begun. They begin only at a site with spaces. */
void print_total_metrics(struct prometheus *p, const struct totals *t, const struct space_survey *survey);

#endif
