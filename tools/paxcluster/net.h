/* SPDX-License-Identifier: Apache-2.0 */
/*
 * net: addresses for a cluster: free ports of the loopback, or a network namespace for each host and one
 * more that holds the bridge between them. Nothing of the machine's own network is touched.
 *
 * Used by: cluster.
 */
#ifndef PAXSHM_TOOLS_PAXCLUSTER_NET_H
#define PAXSHM_TOOLS_PAXCLUSTER_NET_H

#include <stddef.h>
#include <stdint.h>

/* Finds n free ports of 127.0.0.1. They lie outside the kernel's ephemeral range, so that only another listener could
 * take one meanwhile. Returns false and sets errno if there are too few. */
bool net_free_ports(uint16_t *ret, unsigned n);
/* Reserves a port against other paxclusters until this process exits, by which time the agents listen on it. Returns
 * false if another paxcluster has reserved it. */
bool net_reserve_port(uint16_t port);
/* Whether the loopback interface is up. In a new network namespace it is not. */
bool net_loopback_up(void);

#define NETNS_PORT 7400u

/* Creates the namespaces TAG-0, with the bridge, and TAG-1 … TAG-n, each with eth0 at 10.77.0.N. Needs root. On
 * failure, it removes what it has created and returns false. */
bool netns_make(const char *tag, unsigned n);
void netns_remove(const char *tag, unsigned n);
/* Moves this process into the network namespace of host n. Returns 0 or -errno. */
int netns_enter(const char *tag, unsigned n);

#endif
