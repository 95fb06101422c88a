/* SPDX-License-Identifier: Apache-2.0 */
/* job_names: generates the cluster name, directory and key of a job, and extracts the job's id from such names. */
#ifndef PAXSHM_LIB_JOB_JOB_NAMES_H
#define PAXSHM_LIB_JOB_JOB_NAMES_H

#include <stdbool.h>

#include "lib/job/batch_job.h"
#include "lib/job/cluster_kind.h"

#define JOB_ID_MAX BATCH_ID_MAX /* bytes of ID in a cluster name */
#define JOB_KEY_BYTES 32u
#define JOB_DIRECTORY_PREFIX "paxshm-job-"
#define JOB_SOCKET "agent.sock"
#define JOB_FILES_SOCKET "files.sock" /* tools/paxshmd/job/file_locks.h */
#define JOB_FILES_DIRECTORY "pool"    /* of that member of the pool, inside the directory of the job's agent */
#define JOB_LOCAL_MARK "local"        /* beside the socket: the default pool is on a disk of this machine */
#define JOB_VOTER_SOCKET "voter.sock" /* of a pool's voter, which no program uses */
#define JOB_CANCELLED_SUFFIX ".term"  /* a file beside the socket of a job in a pool: its agent has got SIGTERM */
#define JOB_SOCKET_BYTES 108u         /* the size of sun_path */

struct job_names {
	char cluster[64];
	char key[2 * JOB_KEY_BYTES + 1];                       /* in hexadecimal */
	char directory[JOB_SOCKET_BYTES - sizeof(JOB_SOCKET)]; /* "TMPDIR/" JOB_DIRECTORY_PREFIX "UID-RANDOM" */
};

/* Returns 0; -ENAMETOOLONG: `tmpdir` is too long for the path of a socket; or an error of getrandom(2). */
int job_names_make(struct job_names *ret, const char *tmpdir);

/* The path of the agent's socket in the directory. */
void job_names_socket(const struct job_names *names, char ret[JOB_SOCKET_BYTES]);

/* If job_names_make() named this socket's directory, returns the RANDOM in it, which a slash follows; else NULL. */
const char *job_socket_random(const char *socket);

/* Whether job_names_make() made this name. If so, *ret_id is the job's id in it; "": it has none. */
bool job_cluster_parse(const char *cluster, char ret_id[JOB_ID_MAX + 1]);

#endif
