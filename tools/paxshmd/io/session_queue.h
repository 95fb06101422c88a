/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_queue: connections of programs that were accepted while all sessions were in use: those that wait for a
 * session, first come first served, and readers, which need none: they have shared memory read-only, and their
 * connection ends with the agent.
 *
 * The loop does not watch these connections. Closed ones are found when they would be next, or when there is no room
 * for another.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SESSION_QUEUE_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SESSION_QUEUE_H

#include <stdbool.h>

#define SESSION_QUEUE_MAX 512u /* further ones are refused, and the library tries again later */
#define SESSION_READERS_MAX 32u

/* Takes the connection over. False: there is no room, and it stays the caller's. */
bool session_queue_add(int socket, bool is_reader);

/* How many wait, or have given up since. */
unsigned session_queue_length(void);

/* The open connection that has waited longest: the caller's. -1: none waits. */
int session_queue_next(void);

/* For a program without a session. It has nothing to send: one that does breaks the protocol, and counts as closed. */
bool session_queue_is_open(int socket);

#endif
