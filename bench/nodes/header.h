/* SPDX-License-Identifier: Apache-2.0 */
/*
 * header: says where and how `paxbench nodes` has measured, as lines of text or as JSON fields.
 *
 * With --json, the first object has the following fields, as well as machine and clock of the measuring node. What
 * paxbench cannot find out is "unknown", or null instead of true or false. A value that differs between the nodes is
 * "mixed".
 *
 * - ranks, nodes: The number of ranks, and an array with the name, role, ranks, transport, encrypted, engine and
 *   kernel of each node. The role is leader, voter or observer. In a pool, the node of the voter counts as the
 *   leader.
 * - cluster, voters, leader: The names of the cluster, its voters and its leader.
 * - measured_on, partner, direct_link: The nodes of the pair, and whether their agents had a direct link.
 * - transport, encrypted: "TCP" or "RDMA", and whether all links are encrypted. Each rank asks its agent after each
 *   row, so a fallback to TCP shows. A link that opens during the run begins with TCP, and can make the transport
 *   "mixed".
 * - engine: The agents' event loop: "io_uring" or "epoll". It is unknown if the agents belong to another user, as at
 *   a site.
 * - kernel, shared_kernel: The kernel's release, and whether any two nodes are containers or namespaces on one
 *   kernel.
 * - tcp, flock: Objects with measured, and with error if that is false. flock also has directory. tcp has host, port
 *   and agents_network, which is true if the agent uses the same address. If paxbench cannot inspect the agent, it
 *   connects to the node's name, which may lead to a slower network.
 * - exclusion_checks: How often paxbench has checked that other ranks are refused a held lock, that a waiter does not
 *   run before the release, or that fencing tokens rise.
 */
#ifndef PAXSHM_BENCH_NODES_HEADER_H
#define PAXSHM_BENCH_NODES_HEADER_H

#include "bench/harness/report.h"
#include "bench/nodes/ranks.h"

/* What the director has found out besides its figures. An error is "" if the row was measured. */
struct findings {
	char tcp_host[RANKS_TEXT], tcp_error[96];
	unsigned tcp_port;
	bool tcp_as_agents;          /* the agent uses this address, too; otherwise that is unknown */
	const char *flock_directory; /* NULL without --flock */
	char flock_error[96];
	bool direct_link; /* between the director and its partner */
	unsigned checks;  /* of exclusion */
};

/* Replaces the lines of `h` that describe only one machine. It copies what it needs from the ranks. */
void header_describe(struct report_header *h, struct ranks *r, const struct findings *found);

#endif
