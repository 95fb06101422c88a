/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_events: an open session: its doorbell, processes that it adopts, and the end of its processes. Doorbell and
 * adoption are messages on the session's socket.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SESSION_EVENTS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SESSION_EVENTS_H

#include <stdint.h>

struct reactor;

void session_events_handle_socket(struct reactor *r, uint32_t slot);
void session_events_process_ended(struct reactor *r, uint32_t slot, uint32_t place);

enum { MESSAGE_RING = 1, MESSAGE_HANGUP = 2, MESSAGE_INVALID = 4 };

/* Handles SOCKET_ADOPT or SOCKET_IDENTIFY. `fd` is a descriptor, which it then owns, or -EMFILE. */
typedef void session_events_serve(void *context, char kind, int fd);

/* Receives the waiting messages, and returns the MESSAGE_ bits of the kinds that came. *ret_more is set if it has
 * stopped early, so that more may be waiting. */
unsigned session_events_receive(int socket, session_events_serve *serve, void *context, bool *ret_more);

/* In a pool, the session of a killed lock guard outlasts its processes, because the ranks of a cancelled job may still
 * write. It stays while session_roles.is_cancelled is set, and at most for a lease. Otherwise it stays for a second,
 * because SIGTERM may come after the kill. This call ends such sessions, and returns when to call it again. */
uint64_t session_events_tick(struct reactor *r);

#endif
