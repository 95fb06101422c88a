/* SPDX-License-Identifier: Apache-2.0 */
/* job_names: generates the cluster name, directory and key of a job, and extracts the job's id from such names. */
#ifndef PAXSHM_LIB_JOB_JOB_NAMES_H
#define PAXSHM_LIB_JOB_JOB_NAMES_H

#include <string.h>

#include "lib/job/batch_job.h"
#include "lib/job/cluster_kind.h"

#define JOB_ID_MAX BATCH_ID_MAX /* bytes of ID in a cluster name */
#define JOB_KEY_BYTES 32u
#define JOB_DIRECTORY_PREFIX "paxshm-job-"
#define JOB_SOCKET "agent.sock"
#define JOB_VOTER_SOCKET "voter.sock" /* of a pool's voter, which no program uses */
#define JOB_SOCKET_BYTES 108u         /* the size of sun_path */

/* Beside JOB_SOCKET, for the locks of files (tools/paxshmd/job/file_locks.h). The notes are symbolic links. */
#define JOB_FILES_SOCKET "files.sock"
#define JOB_LOOK_SOCKET "look.sock" /* the same for a program that must not create the pool */
#define JOB_FILES_DIRECTORY "pool"  /* of the node's member of the default pool */
#define JOB_FILES_MEMBER JOB_FILES_DIRECTORY "/" JOB_SOCKET
#define JOB_RESTORE_MS 2000        /* the agent restores these sockets so soon after their removal */
#define JOB_WAIT_NOTE "waiting"    /* why that member cannot join yet */
#define JOB_PRIVATE_NOTE "private" /* the job has --private */
#define JOB_POOL_NOTE "place"      /* "PLACE DIRECTORY" of lib/file/lock_service.h */
#define JOB_LOCAL_NOTE "local"     /* only this machine has the pool: "0"; or only this container: its device */

/* The first node of several that locks a file stores the history of that cluster as this value of the job. */
#define JOB_FILES_KEY "paxshm/files"

static inline bool key_is_job_files(const void *key, size_t len)
{
	return len == strlen(JOB_FILES_KEY) && memcmp(key, JOB_FILES_KEY, len) == 0;
}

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
