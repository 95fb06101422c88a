/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tcp_sent: what processes of this user have sent by TCP over IPv4, as the kernel has counted it (sock_diag(7)).
 *
 * Used by: scale, the cells of peers.
 */
#ifndef PAXSHM_BENCH_HARNESS_TCP_SENT_H
#define PAXSHM_BENCH_HARNESS_TCP_SENT_H

#include <stdint.h>
#include <sys/types.h>

/* Sums over the connections that are established now. */
struct tcp_sent {
	uint64_t segments; /* with data. On loopback, one for each write of up to 64 KiB that finds the socket idle */
	uint64_t bytes;    /* of data */
	uint64_t identity; /* of that set of connections: two sums can be subtracted only if it is equal */
};

/* 0; -ENOTSUP: the kernel does not count that (before Linux 4.19); another -errno. */
int tcp_sent_by(const pid_t *pids, unsigned n, struct tcp_sent *ret);

#endif
