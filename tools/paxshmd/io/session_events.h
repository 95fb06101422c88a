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

/* Receives all messages that are there. Answers which kinds came; for each SOCKET_ADOPT calls `adopt` with a
 * descriptor, which it then owns, or with -EMFILE. *ret_more: it stopped early, more may be there. */
unsigned session_events_receive(int socket, void (*adopt)(void *context, int fd), void *context, bool *ret_more);

#endif
