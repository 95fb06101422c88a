/* SPDX-License-Identifier: Apache-2.0 */
/* session_accept: programs that connect to the agent's UNIX socket, until they have a session, wait, or are refused. */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SESSION_ACCEPT_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SESSION_ACCEPT_H

#include "tools/paxshmd/io/handshake.h"

struct reactor;

#define PENDING_MAX 64u /* connections that have not sent a greeting */

struct session_accept {
	struct agent_identity agent;
	int reserve_fd; /* closed to answer clients when no other descriptor is left */
	struct pending_connection {
		int fd; /* -1: unused */
		uint32_t uid;
		uint64_t until_ns;
	} pending[PENDING_MAX];
	uint64_t check_pending_at_ns; /* no pending connection times out before this time; 0: check now */
	uint64_t used_ns;             /* when a program last had a session that was not read-only */
};

void session_accept_start(struct reactor *r);

void session_accept_handle_connect(struct reactor *r, int fd_or_error);
void session_accept_handle_greeting(struct reactor *r, uint32_t place);
/* Handles a connection whose first message is `bytes`, and takes `socket` over. */
void session_accept_take(struct reactor *r, int socket, const void *bytes, size_t len);
/* Closes silent connections, and gives free sessions to waiting programs. It is called once a turn, and returns when it
 * is due next. */
uint64_t session_accept_tick(struct reactor *r);

#endif
