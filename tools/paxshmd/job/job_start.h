/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_start: turns a job's settings into the configuration of its agent, which either joins a pool or belongs to a
 * cluster of the job's own.
 *
 * Used by: job.c.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_JOB_START_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_JOB_START_H

#include "tools/paxshmd/job/job_state.h"

/* Starts the keeper of the job's own cluster, or sets `member` and begins to join the pool. Returns 0, or -errno with
 * an explanation in `why`. */
int job_start_agent(struct job *j, char *why);

#endif
