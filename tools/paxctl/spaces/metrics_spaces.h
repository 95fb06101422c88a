/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics_spaces: the metrics of the spaces that run on this host. They have names of their own, paxshm_space_..., so
 * that a query about the site never mixes them in, and they are few, because a voter may run a thousand spaces.
 *
 * Used by: paxctl metrics.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SPACES_METRICS_SPACES_H
#define PAXSHM_TOOLS_PAXCTL_SPACES_METRICS_SPACES_H

#include "tools/paxctl/spaces/space_survey.h"
#include "tools/paxctl/views/metrics/prometheus.h"

space_reader read_space_metrics;

/* Prints the metrics of each space in the survey, except for the site's own cluster. */
void print_space_metrics(struct prometheus *p, const struct space_survey *survey);

#endif
