/* SPDX-License-Identifier: Apache-2.0 */
/*
 * launch: starts the keeper process of a host. Errors that occur before paxshmd can write to the host's log go to
 * paxcluster's standard error.
 *
 * Used by: host.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_LAUNCH_H
#define PAXSHM_TOOLS_PAXCLUSTER_LAUNCH_H

#include "tools/paxcluster/cluster.h"

/* Starts the keeper of host n. Returns its pid once it has executed paxshmd, or -errno after printing the error. */
pid_t launch_keeper(const struct cluster *c, unsigned n, bool bootstrap);

#endif
