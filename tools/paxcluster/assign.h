/* SPDX-License-Identifier: Apache-2.0 */
/*
 * assign: the variables that tell programs where a cluster is.
 *
 * Used by: main.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_ASSIGN_H
#define PAXSHM_TOOLS_PAXCLUSTER_ASSIGN_H

#include "tools/paxcluster/cluster.h"

/* Prints the variables for a shell: one line for each assignment, and one line that exports them all. */
void assign_print(const struct cluster *c);
/* Sets the variables in this process's environment. */
void assign_environment(const struct cluster *c);

#endif
