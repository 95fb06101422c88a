/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch_job: what the environment says about the batch job of this process. The library, paxctl and paxshmd read the
 * same variables, so they agree on which job they are in.
 */
#ifndef PAXSHM_LIB_BASE_BATCH_JOB_H
#define PAXSHM_LIB_BASE_BATCH_JOB_H

#include <stddef.h>
#include <stdlib.h>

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

#endif
