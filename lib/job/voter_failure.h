/* SPDX-License-Identifier: Apache-2.0 */
/*
 * voter_failure: why a job cannot run its pool's voter. The job's `paxshmd --job` notes the reason in a file beside the
 * agent's socket while the pool has no voter, and the job's programs read it there.
 *
 * A directory that is only slow or stalled is not such a reason, because the wait may still succeed.
 */
#ifndef PAXSHM_LIB_JOB_VOTER_FAILURE_H
#define PAXSHM_LIB_JOB_VOTER_FAILURE_H

#include <stdbool.h>

#define VOTER_FAILURE_FILE "voter-failure"
#define VOTER_FAILURE_BYTES 1024u /* with the NUL */

/* Records the reason, or withdraws it if `reason` is "". The first call allocates the file, so later ones work on a
 * full file system. */
void voter_failure_write(const char *socket, const char *reason);

/* Reads the reason. Returns false if the job has noted none, or if `socket` is not that of a pool's agent. */
bool voter_failure_read(const char *socket, char ret[VOTER_FAILURE_BYTES]);

/* The same, but returns false if only space is lacking. A holder outwaits that, because its user can free some. */
bool voter_failure_lasts(const char *socket, char ret[VOTER_FAILURE_BYTES]);

/* Opens the socket's directory in advance, so that voter_failure_read() no longer looks up its path. From then on, the
 * process reads only this agent's reason. A later call replaces the descriptor. */
void voter_failure_pin(const char *socket);

#endif
