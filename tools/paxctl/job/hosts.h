/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hosts: the nodes of a job, from a list or a host file as batch systems and MPI users write them.
 *
 * White space and commas separate names, and brackets hold ranges (hostlist.h). The parser ignores MPI's rank counts:
 * "slots=4", a bare number, ":4" after a name, and repeated names. It also ignores comments and the queues in a host
 * file of Grid Engine.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_HOSTS_H
#define PAXSHM_TOOLS_PAXCTL_JOB_HOSTS_H

#include "lib/job/job_channel.h"
#include "lib/paxshm.h"

struct hosts {
	unsigned count;
	char names[JOB_NODES_MAX][PAXSHM_NAME_BYTES]; /* safe in a shell without quotes; none begins with '-' */
	unsigned listed;                              /* names so far, with repetitions */
	unsigned ranks[JOB_NODES_MAX];                /* position of each name's first occurrence among those */
	char error[256];                              /* after a failure: what is wrong, and what to do */
};

/* Each of these replaces the names. It returns true if there is at least one name; otherwise `error` has the reason. */
bool hosts_parse(struct hosts *h, const char *text);
bool hosts_read(struct hosts *h, const char *path);
/* The argument of --hosts: a file if it has a slash or if there is such a file, else a list. Only this
 * function accepts a header line (host_table.h). */
bool hosts_from_argument(struct hosts *h, const char *argument);

/* As hosts_parse(), but keeps the names that are there. */
bool hosts_add(struct hosts *h, const char *text);
bool hosts_has(const struct hosts *h, const char *name);

#endif
