/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_closer: ends the links of an agent at the moment of its death, so that other hosts know at once.
 *
 * The kernel closes a dead process's sockets only after it has taken its memory apart, and those in an io_uring later
 * still: 6 to 17 ms for an agent. But first of all it releases the process's robust mutexes. So the agent holds one, a
 * thread of the keeper waits for it, and the keeper has a copy of each link's socket.
 *
 * Where any of this fails, links end when the kernel closes them. The thread lives from link_closer_watch() to
 * link_closer_end(): the keeper has none when it forks.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_KEEPER_LINK_CLOSER_H
#define PAXSHM_TOOLS_PAXSHMD_KEEPER_LINK_CLOSER_H

#include <pthread.h>
#include <stdbool.h>

#include "../../../shm/layout.h"
#include "../../../shm/segment.h"

struct link_closer {
	struct segment alive; /* the mutex */
	pthread_t thread;
	bool watches;
	uint32_t reaped;
	pthread_mutex_t sockets_lock;
	int socket_of[HOSTS_MAX]; /* -1: no link */
};

/* Before an agent starts. Answers the descriptor for IPC_GO, which stays the closer's; -1: none. */
int link_closer_begin(struct link_closer *c);
/* When the agent has had the time to lock the mutex. One of an earlier build does not. */
void link_closer_watch(struct link_closer *c);
/* The socket of the link to a host, in place of the one before; -1: that link has ended. Owns it from here on. */
void link_closer_set(struct link_closer *c, uint32_t host, int socket);
/* When the agent is dead. Takes up to a second if the kernel has not released the mutex. */
void link_closer_end(struct link_closer *c);

#endif
