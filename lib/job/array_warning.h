/* SPDX-License-Identifier: Apache-2.0 */
/*
 * array_warning: the tasks of a job array are separate jobs, but share their files. A lock for a file is of no use
 * there unless all tasks are in one cluster.
 *
 * Used by: all that lock a file, in the library, paxctl and the Python package.
 */
#ifndef PAXSHM_LIB_JOB_ARRAY_WARNING_H
#define PAXSHM_LIB_JOB_ARRAY_WARNING_H

#define ARRAY_WARNING_FILE "array-warned" /* in the directory of a job's agent */

/* Makes all processes that call this with the same agent's socket share one warning, so that a program with many
 * workers warns only once. */
void array_warning_share(const char *socket);

/* Warns on standard error if this process is in a task of an array, and `cluster` is the cluster of one job, or NULL
 * for none. It warns once in a process, and not with PAXSHM_QUIET. */
void array_warn_if_private(const char *cluster);

#endif
