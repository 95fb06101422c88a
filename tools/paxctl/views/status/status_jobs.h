/* SPDX-License-Identifier: Apache-2.0 */
/* status_jobs: the table of `paxctl status` for a pool, which shows its jobs, their nodes and their locks. */
#ifndef PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_JOBS_H
#define PAXSHM_TOOLS_PAXCTL_VIEWS_STATUS_STATUS_JOBS_H

#include "tools/paxctl/views/status/status_hosts.h"

/* Prints one row for each agent of a job. Returns 0, or -errno if the locks cannot be read. */
int print_pool_jobs(paxshm_session *s, const struct host_list *hosts);

#endif
