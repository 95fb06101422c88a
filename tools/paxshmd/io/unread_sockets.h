/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unread_sockets: connections that an agent at a site with spaces has ended, but whose programs have not read its
 * messages.
 *
 * An unread welcome keeps a session's memory, and its descriptors count against a limit that the agents of all spaces
 * share (ETOOMANYREFS in unix(7)). The agent cannot take a message back. So a space in which too many are left opens no
 * session, and its user harms nobody else.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_UNREAD_SOCKETS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_UNREAD_SOCKETS_H

#define UNREAD_SOCKETS_MAX 128u

void unread_sockets_begin(void); /* without this call, none is counted */

/* Call it before closing a program's connection. It discards what the program has sent, and counts the connection if
 * the program has unread messages. */
void unread_sockets_end(int socket);
bool unread_sockets_are_too_many(void);

bool unread_sockets_has_unread(int socket); /* for a caller that keeps the connection, and has its own limit */

#endif
