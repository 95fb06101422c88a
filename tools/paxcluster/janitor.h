/* SPDX-License-Identifier: Apache-2.0 */
/*
 * janitor: a small process that ends and removes a cluster when paxcluster is killed before it could do so itself.
 *
 * Used by: start.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_JANITOR_H
#define PAXSHM_TOOLS_PAXCLUSTER_JANITOR_H

#include "tools/paxcluster/cluster.h"

struct janitor {
	pid_t pid; /* 0: there is none */
	int fd;
};

/* Starts the janitor. `keep`: the directory stays. A failure is ignored: only a killed paxcluster needs the janitor. */
void janitor_hire(struct janitor *j, const struct cluster *c, bool keep);
/* Ends the janitor, which then leaves the cluster alone. */
void janitor_dismiss(struct janitor *j);

#endif
