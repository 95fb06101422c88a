/* SPDX-License-Identifier: Apache-2.0 */
/*
 * launch: the keeper of a host becomes a process. What fails before paxshmd itself can write to the host's log is said
 * where paxcluster was called.
 *
 * Used by: host.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_LAUNCH_H
#define PAXSHM_TOOLS_PAXCLUSTER_LAUNCH_H

#include "tools/paxcluster/cluster.h"

/* The pid of host n's keeper, which runs paxshmd now; or -errno after saying why. */
pid_t launch_keeper(const struct cluster *c, unsigned n, bool bootstrap);

#endif
