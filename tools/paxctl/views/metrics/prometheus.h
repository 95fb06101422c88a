/* SPDX-License-Identifier: Apache-2.0 */
/*
 * prometheus: writes metrics in Prometheus' text format 0.0.4. It is not OpenMetrics, whose way of naming counters
 * node_exporter does not read.
 *
 * Used by: paxctl metrics.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_PROMETHEUS_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_PROMETHEUS_H

#include <stdio.h>

#include "lib/paxshm.h"

#define US_PER_S 1e6

/* Every name gets the prefix paxshm_, and every series the label paxshm_cluster. */
struct prometheus {
	FILE *out;
	const char *cluster;
	const char *family; /* the name that was declared last */
};

/* Declares a metric. `type` is "gauge", "counter" or "histogram". */
void prometheus_family(struct prometheus *p, const char *name, const char *type, const char *help);

/* Writes one series of the metric declared last. `labels` alternates names and values and ends with NULL, or is NULL
 * itself. Values may hold any bytes. */
void prometheus_series(struct prometheus *p, const char *const *labels, double value);

/* A metric with one series. */
void prometheus_gauge(struct prometheus *p, const char *name, double value, const char *help);
void prometheus_counter(struct prometheus *p, const char *name, uint64_t value, const char *help);

/* The series of a histogram that has been declared, in seconds. `space` is a label, or NULL. */
void prometheus_buckets(struct prometheus *p, const char *space, const uint64_t bounds_us[PAXSHM_BUCKETS],
			const struct paxshm_histogram *h);

#endif
