/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stranger: raw connections to a host's UNIX socket and TCP port. Through them a test sends what a correct libpaxshm or
 * paxshmd never would.
 */
#ifndef PAXSHM_TESTS_CLUSTER_RIGS_STRANGER_H
#define PAXSHM_TESTS_CLUSTER_RIGS_STRANGER_H

#include <stdbool.h>
#include <stddef.h>

#include "net/wire.h"
#include "tests/cluster/rigs/raw_session.h"

/* ---- at the UNIX socket ---- */

int stranger_connect(unsigned n); /* connects to host n and returns the descriptor */
/* Sends the bytes as a session's greeting, and receives the answer. Returns false if the agent closes instead. */
bool stranger_greet(int fd, const void *bytes, size_t len, struct welcome *ret);
void stranger_expect_end(int fd);

/* ---- at the TCP port ---- */

int stranger_dial(unsigned n);
/* Returns host n's hello frame. It greets the host in the name of another cluster, and reads the refusal. */
struct wire_hello stranger_get_hello(unsigned n);
void stranger_send(int fd, const void *bytes, size_t len);
void stranger_send_hello(int fd, const struct wire_hello *hello);
/* Reads one whole frame. Returns its length, or 0 if the connection was closed. */
size_t stranger_receive(int fd, void *frame, size_t cap);

#endif
