/* SPDX-License-Identifier: Apache-2.0 */
/*
 * metrics_tables: how full everything is that can make a cluster refuse a lock, a value or a name.
 *
 * Used by: paxctl metrics, for the site and for each space.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_METRICS_TABLES_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_METRICS_METRICS_TABLES_H

#include "tools/paxctl/views/metrics/prometheus.h"
#include "tools/paxctl/spaces/space_survey.h"

/* Sets space->value_cells. Returns 0, or an error of paxshm_next_lock(). */
int tables_count_value_cells(paxshm_session *s, struct space_state *space);

/* Returns the used fraction of the fullest table, from 0 to 1. */
double tables_use_ratio(const struct space_state *space);

void print_table_metrics(struct prometheus *p, const struct space_state *site);

#endif
