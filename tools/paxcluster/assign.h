/* SPDX-License-Identifier: Apache-2.0 */
/*
 * assign: the variables that tell programs where a cluster is.
 *
 * Used by: main.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_ASSIGN_H
#define PAXSHM_TOOLS_PAXCLUSTER_ASSIGN_H

#include "tools/paxcluster/cluster.h"

/* As lines for a shell: one assignment each, and one that exports them all. */
void assign_print(const struct cluster *c);
/* Into our own environment. */
void assign_environment(const struct cluster *c);

#endif
