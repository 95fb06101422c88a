/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unwanted_fds: descriptors that a program sends to the agent's socket without being asked.
 *
 * The process that drops the last reference to a file blocks until the file is released. With a TCP socket and
 * SO_LINGER, the sender chooses how long that takes. The reference is dropped when the message is read, or when its
 * connection is closed. A signal ends such a wait, so these functions run under a timer. They use SIGALRM and
 * ITIMER_REAL, and are for the main thread only.
 *
 * The descriptors never enter this process, because close(2) of a FUSE file waits for its server despite signals.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_UNWANTED_FDS_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_UNWANTED_FDS_H

#include <sys/types.h>

/* Reads one message and never waits. Returns its length or -errno; -EBADMSG means that it is too long, or has
 * descriptors. */
ssize_t unwanted_fds_recv(int socket, void *bytes, size_t cap);

/* Ends the input of a SOCK_SEQPACKET connection, and discards what is unread. Afterwards any process can close it
 * without waiting. `socket` may be -1. */
void unwanted_fds_drain(int socket);

#endif
