/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job: `paxshmd --job`, which runs one node's agent of a batch job or member of a pool. It talks to the coordinator
 * (lib/job/job_channel.h), owns the socket's directory, and runs an ordinary keeper and a starter
 * (keeper/starter_guard.h). The key is the job's alone, so root's job has starters, too: they obey only root.
 *
 * The job's cluster has a new name and key, and is started only once. So its voters keep nothing on disk.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_JOB_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_JOB_H

/* Runs the agent, and returns the exit status. `node` is this node's name; NULL means Slurm's name for it, or else the
 * host name. */
int job_run(const char *node);

#endif
