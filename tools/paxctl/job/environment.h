/* SPDX-License-Identifier: Apache-2.0 */
/*
 * environment: the variables that tell paxctl job where it was started, and those that it sets for the job's programs.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_ENVIRONMENT_H
#define PAXSHM_TOOLS_PAXCTL_JOB_ENVIRONMENT_H

/* Returns whether this process runs below a paxctl job of the same batch job. If `join` is not NULL, that paxctl job
 * must also have joined the pool in this directory. */
bool environment_is_enclosed(const char *join);

/* Says, once, that the new agents are not the only ones of this job. */
void environment_warn_not_alone(const char *node);

/* Removes the variables of an enclosing or earlier job. The agents recognise the job's programs by them, so neither
 * the agents nor their launchers may have them. */
void environment_clear(void);

/* Calls environment_clear(), and sets the variables about this job that only a query of the batch system can
 * provide. */
void environment_prepare_agents(void);

/* From now on, srun and mpirun are told to pass on the variables of --filelock, too. */
void environment_pass_on_filelock(void);

/* Adds paxshm's variables to the export lists of srun and mpirun, where such lists exist. A nested paxctl job needs
 * nothing more. */
void environment_update_lists(void);

/* Sets the variables for the job's programs, and tells srun and mpirun to pass them on. If `join` is not NULL, it is
 * exported instead of `cluster`. `by_ssh` means that mpirun may reach the nodes by ssh, which passes on no
 * environment. */
void environment_export(const char *socket, const char *cluster, const char *join, bool by_ssh);

#endif
