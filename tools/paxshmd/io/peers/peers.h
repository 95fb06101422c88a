/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peers: handles the links to other hosts. It logs their events, publishes their state in the tables, and decides from
 * the peers' lists of voters whether this host may grant locks. peer_list.h chooses the hosts.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_PEERS_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_PEERS_H

#include "net/link/link.h"
#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/io/peers/guests.h"
#include "tools/paxshmd/io/peers/split_brain.h"

struct reactor;

struct peers {
	struct links *links; /* NULL: a cluster of one host, or no address of this host is up yet */
	struct link_peer at[CONFIG_HOSTS];
	unsigned n;
	bool votes[HOSTS_MAX];                        /* linked hosts that vote */
	union address told[HOSTS_MAX][ADDRESSES_MAX]; /* [host]: where it has said that it listens */
	bool wanted[HOSTS_MAX];                       /* observers whose address this host has asked for */
	struct resolver *resolver;
	struct guests guests;

	bool searches;           /* this host also asks its observers whether a cluster exists */
	bool unheard[HOSTS_MAX]; /* such observers that have not told their list of voters yet */
	struct split_brain_past past;
	struct split_brain split_brain;
	bool split_brain_news; /* something was received that may change the verdict */
	uint64_t split_brain_at_ns;
	struct voter_list voters; /* the current ones, as split_brain knows them */
	enum grants_paused verdict;
};

int peers_start(struct reactor *r); /* links follow as soon as this host can be reached; 0 or -errno */
/* Tells the agent whether this host may grant locks. It is called once a turn, and returns when it is due next. */
uint64_t peers_tick(struct reactor *r);

#endif
