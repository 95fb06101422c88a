/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_log: the log of a pool's voters, or of `paxctl serve`, in the pool's directory. It is kept in a file, because it
 * would clutter the user's terminal and must outlast that terminal.
 *
 * The lines pass through a pipe, so that a file server that hangs cannot stop an agent: the agent drops the lines for
 * which the pipe has no room.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_POOL_LOG_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_POOL_LOG_H

#include <limits.h>

#define POOL_LOG_BYTES (1 << 20) /* at this size the file gets the suffix .old */

struct pool_log {
	int fd; /* readable when there are lines */
	char path[PATH_MAX];
};

/* Makes the pipe the standard error of this process and its children. The file is `log.NAME`. 0 or -errno. */
int pool_log_open(struct pool_log *ret, const char *directory, const char *name);

/* Moves the waiting lines into the file, or drops them if the file cannot be written or was not created by paxshmd. */
void pool_log_flush(const struct pool_log *l);

#endif
