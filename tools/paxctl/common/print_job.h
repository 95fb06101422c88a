/* SPDX-License-Identifier: Apache-2.0 */
/*
 * print_job: finds and prints the batch job and the rank of holders and waiters.
 *
 * A *view* is one listing, such as the output of ls. It must finish even if hosts or agents hang. So a host that does
 * not answer is not asked again, and all queries of one view together take about a second at most.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_JOB_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_PRINT_JOB_H

#include <jansson.h>

#include "lib/paxshm.h"

#define NO_JOB ((struct paxshm_job){ .rank = -1 })
#define JOB_ID_TEXT (4 * PAXSHM_JOB_BYTES + 1)
#define JOB_TEXT (JOB_ID_TEXT + 32)

/* As paxshm_job(); NO_JOB for any failure. */
struct paxshm_job job_find(paxshm_session *s, const struct paxshm_who *who, const void *key, size_t len);
struct paxshm_job job_find_holder(paxshm_session *s, const struct paxshm_lock_info *lock); /* of the exclusive holder */

void job_view_begin(void);       /* begins a new view, in which all hosts are asked again */
void job_view_enter_space(void); /* asks all hosts again, but within this view's remaining time */
bool job_view_is_cut(void);      /* whether some jobs were found, but the time ran out before all were */

static inline bool job_is_known(const struct paxshm_job *job)
{
	return job->id[0] || job->rank >= 0;
}

/* Each fills `out` and returns it. */
char *job_id_text(const struct paxshm_job *job, char out[JOB_ID_TEXT]);
/* `before`, then "job 4711, rank 3", "job 4711" or "rank 3"; "" if neither is known. */
char *job_text(const char *before, const struct paxshm_job *job, char out[JOB_TEXT]);

/* Adds "job" and "rank" to an object of who_json(), and returns that. */
json_t *json_add_job(json_t *process, const struct paxshm_job *job);

#endif
