/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batch_job: which job, and which task of it, this process is. The library, paxctl and paxshmd all ask here, so they
 * agree. What differs between batch systems is in scheduler.h.
 *
 * The answers come from the environment. But a job also inherits the variables of the process that submitted it, which
 * may be a task of another job, so a variable counts only if this job has set it.
 */
#ifndef PAXSHM_LIB_JOB_BATCH_JOB_H
#define PAXSHM_LIB_JOB_BATCH_JOB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/job/scheduler.h"

#define BATCH_NO_JOB "none" /* in PAXSHM_JOB */
#define BATCH_ID_MAX 40u    /* bytes of an id in a cluster name */

/* Whether PAXSHM_QUIET forbids warnings about a job's locks. */
bool batch_warnings_silenced(void);

/* ---- the job ---- */

/* The innermost one; outside any job, a row whose columns are all 0. */
const struct scheduler *batch_scheduler(void);

/* The id that the job's script and all its steps have in common; NULL: this process is in no job, or its job has no
 * id. The text is valid until the thread's next call into this module. */
const char *batch_job_id(void);

/* Whether this process is in a job, also if a tool has cleared its environment. */
bool batch_job_surrounds(void);

/* Whether the innermost scheduler has no id, and runs in whatever job surrounds it. Only its descendants may be able to
 * tell that job's id. */
bool batch_job_id_is_borrowed(void);

/* An id as it stands in a cluster name, which cannot hold every byte: "12[3].server" is "12_3_.server". */
void job_id_in_cluster(const char *id, char ret[BATCH_ID_MAX + 1]);

/* Whether both are spellings of one id; false if either is NULL. */
bool job_id_is_same(const char *a, const char *b);

/* Whether this process is surely not in the job `id`, which is BATCH_NO_JOB or a result of batch_job_id(), also as it
 * stands in a cluster name. A rank that ssh started has no id, and cannot tell. */
bool batch_job_is_other(const char *id);

/* The job as squeue, qstat and bjobs show it, cut to `size`; "": it has no id. */
void batch_job_name(char *ret, size_t size);

/* Whether the job is a task of an array. Each such task is a job of its own. */
bool batch_job_in_array(void);

bool batch_job_has_several_nodes(void);

/* Whether the job has one node, and was submitted there, as on a workstation that runs a scheduler. */
bool batch_job_is_on_submit_host(void);

/* The name that the scheduler has for this node, or else its host name; cut to `size`. */
void batch_node_name(char *ret, size_t size);

enum batch_bond batch_bond(void);

/* Leaves the session, or else the process group, as far as batch_bond() allows. */
void batch_detach(void);

/* ---- the task ---- */

struct batch_task {
	int32_t rank;         /* -1: it has none */
	int32_t count;        /* of the tasks that were started with it; -1: unknown */
	const char *variable; /* that gives the count; NULL: none does */
};

/* What srun, mpirun or the like has told this process. A job's script or interactive shell is no task. */
struct batch_task batch_task(void);

#endif
