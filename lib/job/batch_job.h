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

/* Returns the scheduler of the innermost job, or outside any job a row whose columns are all 0. */
const struct scheduler *batch_scheduler(void);

/* The id that the job's script and all its steps have in common; NULL: this process is in no job, or its job has no
 * id. The text is valid until the thread's next call into this module. */
const char *batch_job_id(void);

/* Whether this process is in a job, also if a tool has cleared its environment. */
bool batch_job_surrounds(void);

/* Returns whether the innermost scheduler has no id of its own, so that batch_job_id() is that of the surrounding job,
 * if any. It may be that only the descendants of that scheduler can find this id. */
bool batch_job_id_is_borrowed(void);

/* Converts an id to its form in a cluster name, which allows fewer characters: "12[3].server" becomes
 * "12_3_.server". */
void job_id_in_cluster(const char *id, char ret[BATCH_ID_MAX + 1]);

/* Whether both are spellings of one id; false if either is NULL. */
bool job_id_is_same(const char *a, const char *b);

/* Returns whether this process is certainly not in the job `id`. That is BATCH_NO_JOB or a result of batch_job_id(), in
 * either spelling (see job_id_in_cluster()). A rank that ssh started has no id, and so gets false. */
bool batch_job_is_other(const char *id);

/* The job as squeue, qstat and bjobs show it, cut to `size`; "": it has no id. */
void batch_job_name(char *ret, size_t size);

/* Whether the job is a task of an array. Each such task is a job of its own. */
bool batch_job_in_array(void);
/* The part of batch_job_name() that all tasks of an array have in common. */
void batch_array_name(char *ret, size_t size);

bool batch_job_has_several_nodes(void);

/* Whether the job has one node, and was submitted there, as on a workstation that runs a scheduler. */
bool batch_job_is_on_submit_host(void);

/* The name that the scheduler has for this node, or else its host name; cut to `size`. */
void batch_node_name(char *ret, size_t size);

/* Whether both name the same host. A name without a domain equals that name in any domain. */
bool host_is(const char *a, const char *b);

enum batch_bond batch_bond(void);

/* Starts a new session, or else a new process group, unless batch_bond() says that the scheduler would then lose track
 * of the process. */
void batch_detach(void);

/* ---- the task ---- */

struct batch_task {
	int32_t rank;         /* -1: it has none */
	int32_t count;        /* of the tasks that were started with it; -1: unknown */
	const char *variable; /* that gives the count; NULL: none does */
	bool is_one_of_many;  /* PALS and PMIx give no count, so there this is known only of a rank above 0 */
	const char *rank_variable;
};

/* Returns the rank and count that srun, mpirun or a similar launcher gave this process. A job's script or interactive
 * shell is not a task. */
struct batch_task batch_task(void);

#endif
