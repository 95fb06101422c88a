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

#define SESSION_QUEUE_MAX 512u /* further ones are refused, and the library tries again later */
#define SESSION_READERS_MAX 32u

/* Takes the connection over. Returns false if there is no room; then the caller still owns it. */
bool session_queue_add(int socket, bool is_reader);

/* Returns the number of waiting connections, including closed ones that were not noticed yet. */
unsigned session_queue_length(void);

/* Removes and returns the open connection that has waited longest, or -1 if none waits. The caller owns it. */
int session_queue_next(void);

/* Returns whether the connection of a program without a session is still open. Such a program must send nothing, so a
 * connection with unread data counts as closed. */
bool session_queue_is_open(int socket);

#endif
