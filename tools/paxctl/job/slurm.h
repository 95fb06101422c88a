/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slurm: the nodes of a job of Slurm, and the steps in which its agents run.
 *
 * A step must leave all processors, memory and GPUs to the job's own steps, whatever the job was submitted with. A
 * heterogeneous job gets one step for each component, because srun gives its input to only one component of a step.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_SLURM_H
#define PAXSHM_TOOLS_PAXCTL_JOB_SLURM_H

#include <stdint.h>
#include <stdio.h>

#include "tools/paxctl/job/hosts.h"

#define SLURM_COMPONENTS_MAX 128u /* Slurm's own limit */

struct slurm_step {
	unsigned component; /* 0 unless the job is heterogeneous */
	bool is_partial;    /* the component has nodes without an agent */
};

/* The nodes of all components. False: see `h->error`. */
bool slurm_read_hosts(struct hosts *h);

/* Divides the hosts among steps, and returns the number of steps. `ret_step_of` has an element for each host. */
unsigned slurm_plan_steps(const struct hosts *h, struct slurm_step ret[SLURM_COMPONENTS_MAX], uint16_t *ret_step_of);

/* Writes shell commands that end with srun and its options. The caller appends the nodes and the program. */
void slurm_put_srun(FILE *out, const struct slurm_step *step, unsigned nodes);

#endif
