/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_events: an open session: its doorbell, processes that it adopts, and the end of its processes. Doorbell and
 * adoption are messages on the session's socket.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_SESSION_EVENTS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_SESSION_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

struct reactor;

void session_events_handle_socket(struct reactor *r, uint32_t slot);
void session_events_process_ended(struct reactor *r, uint32_t slot, uint32_t place);

enum { MESSAGE_RING = 1, MESSAGE_HANGUP = 2, MESSAGE_INVALID = 4 };

/* Handles SOCKET_ADOPT or SOCKET_IDENTIFY. `fd` is a descriptor, which it then owns, or -EMFILE. */
typedef void session_events_serve(void *context, char kind, int fd);

/* Receives all messages that are there. Answers which kinds came. *ret_more: it stopped early, more may be there. */
unsigned session_events_receive(int socket, session_events_serve *serve, void *context, bool *ret_more);

#endif
