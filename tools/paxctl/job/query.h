/* SPDX-License-Identifier: Apache-2.0 */
/* query: asks a command of the batch system, such as squeue, for a short answer. */
#ifndef PAXSHM_TOOLS_PAXCTL_JOB_QUERY_H
#define PAXSHM_TOOLS_PAXCTL_JOB_QUERY_H

#define QUERY_BYTES 8192u

/* Runs a program of PATH, and stores the beginning of its output and errors, without the last newline. Returns 0;
 * -EIO: it has failed; -ETIMEDOUT: it was killed after `limit_ms`; or the reason why it could not be started. */
int query(const char *const argv[], unsigned limit_ms, char ret[QUERY_BYTES]);

#endif
