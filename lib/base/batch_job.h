/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch_job: what the environment says about the batch job of this process. The library, paxctl and paxshmd read the
 * same variables, so they agree on which job they are in.
 */
#ifndef PAXSHM_LIB_BASE_BATCH_JOB_H
#define PAXSHM_LIB_BASE_BATCH_JOB_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The value of the first of these variables that is set and not empty; NULL: none is. */
static inline const char *batch_first_set(const char *const names[], size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const char *value = getenv(names[i]);

		if (value && *value)
			return value;
	}
	return NULL;
}

/* The id of the innermost job; NULL: this process is in none. Flux often runs inside a job of another system. */
static inline const char *batch_job_id(void)
{
	static const char *const names[] = { "FLUX_JOB_ID", "SLURM_JOB_ID", "PBS_JOBID", "LSB_JOBID" };

	return batch_first_set(names, sizeof(names) / sizeof(names[0]));
}

/* The value of a variable; -1: it is not set, or is not a number from 0 to INT32_MAX. */
static inline int32_t batch_number(const char *name)
{
	const char *value = getenv(name);
	char *end;

	if (!value || *value < '0' || *value > '9')
		return -1;
	unsigned long long n = strtoull(value, &end, 10);

	return *end || n > INT32_MAX ? -1 : (int32_t)n;
}

/* The job as squeue, qstat and bjobs show it, cut to `size`; "": this process is in none. */
static inline void batch_job_name(char *ret, size_t size)
{
	const char *id = batch_job_id();
	int32_t array = batch_number("SLURM_ARRAY_JOB_ID"), task = batch_number("SLURM_ARRAY_TASK_ID");
	int32_t index = batch_number("LSB_JOBINDEX");

	if (!id)
		*ret = '\0';
	else if (id == getenv("SLURM_JOB_ID") && array >= 0 && task >= 0)
		snprintf(ret, size, "%d_%d", (int)array, (int)task);
	else if (id == getenv("LSB_JOBID") && index > 0)
		snprintf(ret, size, "%.12s[%d]", id, (int)index);
	else /* PBS appends the name of its server */
		snprintf(ret, size, "%.*s", (int)(id == getenv("PBS_JOBID") ? strcspn(id, ".") : size - 1), id);
}

/* The rank of this process; -1: it has none. MPI comes first: below mpirun, Slurm's number is that of MPI's daemon. */
static inline int32_t batch_job_rank(void)
{
	static const char *const names[] = { "OMPI_COMM_WORLD_RANK", "PMIX_RANK", "PMI_RANK", "PALS_RANKID",
					     "FLUX_TASK_RANK" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (batch_number(names[i]) >= 0)
			return batch_number(names[i]);
	/* A batch script has SLURM_PROCID too, but it is no step. */
	return batch_number("SLURM_STEP_ID") >= 0 ? batch_number("SLURM_PROCID") : -1;
}

#endif
