/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server_log: the log of a server's keeper and agent, as `log.HOST` in the roster's folder. It would clutter the user's
 * terminal, and must outlast it.
 *
 * The lines pass through a pipe, so that a file server that hangs cannot stop the agent: the agent drops the lines for
 * which the pipe has no room.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_SERVE_SERVER_LOG_H
#define PAXSHM_TOOLS_PAXSHMD_SERVE_SERVER_LOG_H

#include <limits.h>
#include <stdio.h>

#define SERVER_LOG_BYTES (1 << 20) /* then the file becomes `log.HOST.old` */

struct server_log {
	int fd;     /* readable when there are lines */
	FILE *user; /* the former standard error */
	char path[PATH_MAX];
};

/* Makes the pipe the standard error of this process and its children. 0 or -errno. */
int server_log_open(struct server_log *ret, const char *folder, const char *host);

/* Moves the waiting lines into the file, or drops them if that cannot be written. */
void server_log_flush(const struct server_log *l);

#endif
