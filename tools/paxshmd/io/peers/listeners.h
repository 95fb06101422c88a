/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listeners: where this host accepts connections of other hosts: at each of its addresses that is up, since no host
 * knows which of them another one can reach. An address may come up later, when the machine's network starts; until one
 * does, this host takes no part.
 *
 * The first address is bound to the keeper's socket, which outlives the agent.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_LISTENERS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_LISTENERS_H

#include "net/address.h"

struct reactor;

#define LISTENERS_MAX (2 * ADDRESSES_MAX)

struct listeners {
	union address wanted[ADDRESSES_MAX]; /* of this host, as far as they are known */
	struct listener {
		union address address;
		int fd;
	} at[LISTENERS_MAX];
	unsigned n;
	bool keeper_socket_used;
	uint64_t retry_at_ns, retry_pause_ns;
};

void listeners_set_addresses(struct listeners *l, const union address addresses[ADDRESSES_MAX]);
/* Returns address number `i` of those at which other hosts reach this agent, or NULL if there are no more. */
const union address *listeners_address(const struct reactor *r, unsigned i);
/* Listens at each wanted address that is up. It is called once a turn, and returns when it is due next. */
uint64_t listeners_tick(struct reactor *r);

#endif
