/* SPDX-License-Identifier: Apache-2.0 */
/* batch_environment: reads the variables and ancestors of this process, for scheduler.c and batch_job.c. */
#ifndef PAXSHM_LIB_JOB_BATCH_ENVIRONMENT_H
#define PAXSHM_LIB_JOB_BATCH_ENVIRONMENT_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* The value of a variable; NULL if it is not set or empty, or if `name` is NULL. */
const char *batch_variable(const char *name);

/* Whether the value is one of the words that switch a variable off. */
bool batch_means_no(const char *value);

/* Returns -1 for anything but a number from 0 to INT32_MAX. */
int32_t batch_number(const char *name);

/* What /proc/PID/FILE holds: strings, each with its NUL. The caller frees `bytes`, which is NULL if the file cannot be
 * read. */
struct proc_strings {
	char *bytes;
	size_t len;
};

struct proc_strings proc_strings_read(pid_t pid, const char *file);
/* The value of a variable in the strings of "environ"; NULL: it is not set. */
const char *proc_strings_value(const struct proc_strings *environment, const char *name);

/* Returns whether the process `pid` started with the value that this variable has here. Returns false if its
 * environment cannot be read. */
bool batch_began_with(pid_t pid, const char *name);

/* Returns the nearest ancestor of `pid` whose name begins with one of the NULL-terminated `prefixes`, or 0. *ret_child
 * gets that ancestor's child from which `pid` descends, which may be `pid` itself. */
pid_t batch_ancestor(pid_t pid, const char *const *prefixes, pid_t *ret_child);

#endif
