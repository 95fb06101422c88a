/* SPDX-License-Identifier: Apache-2.0 */
/*
 * environment: the variables that tell paxctl job where it was started, and those that it sets for the job's programs.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_ENVIRONMENT_H
#define PAXSHM_TOOLS_PAXCTL_JOB_ENVIRONMENT_H

#include <stdbool.h>

/* Whether this process runs below a paxctl job of the same batch job. `join`: and only if that one has joined the
 * cluster of this directory. */
bool environment_is_enclosed(const char *join);

/* Says, once, that the new agents are not the only ones of this job. */
void environment_warn_not_alone(const char *node);

/* Removes the variables of an enclosing or earlier job. The agents recognise the job's programs by them, so neither
 * the agents nor their launchers may have them. */
void environment_clear(void);

/* Does that, and adds what only the batch system can tell of this job. */
void environment_prepare_agents(void);

/* From now on, srun and mpirun are told to pass on the variables of --filelock, too. */
void environment_pass_on_filelock(void);

/* Adds the variables to those lists of srun and mpirun that are set. That is all that a nested paxctl job needs. */
void environment_update_lists(void);

/* Sets the variables, and tells srun and mpirun to pass them on. `join` is NULL or replaces `cluster`.
 * `by_ssh`: mpirun may reach the nodes by ssh, which passes on no environment. */
void environment_export(const char *socket, const char *cluster, const char *join, bool by_ssh);

#endif
