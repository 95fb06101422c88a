/* SPDX-License-Identifier: Apache-2.0 */
/* echo: a plain TCP connection between two nodes, for round trips of one byte. Both ends sleep while they wait, for a
 * few seconds at most. The functions that create a socket return it, or -errno. */
#ifndef PAXSHM_BENCH_NODES_ECHO_H
#define PAXSHM_BENCH_NODES_ECHO_H

#include <stdint.h>

/* Listens on a free port, within PAXSHM_JOB_PORTS if that is set. A NULL address stands for all of this node's. */
int echo_listen(const char *address, unsigned *ret_port);

/* Both ends pass the same `run`, because other programs may connect to a port of that range, too. */
int echo_connect(const char *host, unsigned port, uint64_t run);
int echo_accept(int listener, uint64_t run);

/* Makes one round trip, and returns 0 or -errno. After the `last` one, echo_serve() returns at the other end. */
int echo_trip(int fd, bool last);
void echo_serve(int fd);

#endif
