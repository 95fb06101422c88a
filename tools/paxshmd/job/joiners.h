/* SPDX-License-Identifier: Apache-2.0 */
/*
 * joiners: the processes that share this agent through paxshm_join() or PAXSHM_POOL. Each keeps a connection open until it ends.
 * lib/job/job_channel.h says what they read.
 *
 * The socket has an abstract name, so the kernel decides which of several new agents gets it, and no file is left.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_JOB_JOINERS_H
#define PAXSHM_TOOLS_PAXSHMD_JOB_JOINERS_H

#include <stdint.h>

#include "tools/paxshmd/job/channel.h"

#define JOINERS_MAX 256u /* then the agent gives up the name, and the next process starts another agent */

struct joiners {
	int listen_fd, request_fd, poll_fd; /* -1: closed */
	unsigned count;
	uint64_t left_ns; /* when the last one hung up, or asked why it waits */
};

#define JOINERS_NONE ((struct joiners){ .listen_fd = -1, .request_fd = -1, .poll_fd = -1 })

/* Takes the name, and continues in a process that is no child of the first joiner. Returns 0; -ECANCELED: another agent
 * has the name; or another -errno, explained in why[CONFIG_WHY]. */
int joiners_listen(struct joiners *j, const char *name, char *why);

/* Returns the next connection of this user at one of the two sockets, or -1. */
int joiners_accept(int listen_fd);

/* When the agent is ready and `poll_fd` is readable: admits those that wait, and forgets those that have ended. Unless
 * `trouble` is "", they are told that in place of the socket. */
void joiners_attend(struct joiners *j, const struct channel *c, const char *socket, const char *trouble);

/* Gives up the name. Those that wait are told `why` the start has failed; if that is NULL, they try another agent. */
void joiners_close(struct joiners *j, const struct channel *c, const char *why);

#endif
