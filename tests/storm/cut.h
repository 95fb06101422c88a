/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cut: network partitions and packet loss between hosts in separate network namespaces. nft(8) drops and counts
 * the packets at the bridge between the hosts, in one direction or both, and cuts all links at the same instant.
 *
 * Only one cut may be active at a time. A failure fails the test.
 */
#ifndef PAXSHM_TESTS_STORM_CUT_H
#define PAXSHM_TESTS_STORM_CUT_H

#include "tests/cluster/rigs/rig.h"

struct cut {
	unsigned percent; /* the share of packets that are dropped at random; 0 drops all */
	bool from_to[RIG_HOSTS + 1][RIG_HOSTS + 1];
};

/* Makes later cuts drop RDMA packets too, a moment after TCP packets. `bridge` names the network namespace of the RDMA
 * bridge, and must stay valid. Both bridges must use the same port names. */
void cut_also_rdma(const char *bridge);
uint64_t cut_dropped_of_rdma(void); /* counts the RDMA packets that all finished cuts dropped */

/* Returns whether nft(8) can drop packets at the bridges. If not, `said` has its error message. */
bool cut_possible(char *said, size_t cap);

void cut_both(struct cut *c, unsigned a, unsigned b);
/* cut_deaf() drops all packets to host n, and cut_mute() all packets from it. */
void cut_deaf(struct cut *c, unsigned n);
void cut_mute(struct cut *c, unsigned n);
/* Drops all packets between the hosts in the set and those outside it. Bit n stands for host n. */
void cut_between(struct cut *c, unsigned set);

void cut_begin(const struct cut *c);
/* Returns whether the cut has dropped a packet from a host in the set `from`, and one to a host in the set `to`. An
 * empty set is not checked. */
bool cut_has_dropped(const struct cut *c, unsigned from, unsigned to);
uint64_t cut_end(void); /* heals the partition, and returns the number of dropped packets */

#endif
