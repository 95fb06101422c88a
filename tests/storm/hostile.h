/* SPDX-License-Identifier: Apache-2.0 */
/* hostile: a second user of the site, who attacks the checked programs. On two hosts, hostile_program.c runs one attack
 * after another throughout the storm. It targets only the sockets, ports and processes that the storm has started.
 * Counters show that each attack took place, and the checks of workload.h and named.h that it did no harm. */
#ifndef PAXSHM_TESTS_STORM_HOSTILE_H
#define PAXSHM_TESTS_STORM_HOSTILE_H

#include <netinet/in.h>
#include <stdatomic.h>

#include "tests/cluster/rigs/rig.h"
#include "tests/storm/account.h"

#define HOSTILE_TARGETS 128
#define HOSTILE_HELLO 2048

enum hostile_count {
	HOSTILE_LOCKS_FULL,
	HOSTILE_NAMES_FULL,
	HOSTILE_SESSIONS_FULL,
	HOSTILE_SAME_KEYS,
	HOSTILE_OVERWRITTEN,
	HOSTILE_SOCKET_FLOODS,
	HOSTILE_GREETINGS_REFUSED,
	HOSTILE_PORT_FLOODS,
	HOSTILE_SIGNALS_REFUSED,
	HOSTILE_SIGNALS_SENT,
	HOSTILE_COUNTS
};

struct hostile_host {
	char socket[96];
	struct sockaddr_in address;
	/* The first TLS record of a link to this host in the attacked space, signed with a wrong key. */
	unsigned char hello[HOSTILE_HELLO];
	size_t hello_len;
	struct process attacker; /* the process that runs the current attack */
};

/* The test and the hostile programs share this through a mapped file. */
struct hostile_memory {
	unsigned n_hosts;
	struct hostile_host host[RIG_HOSTS + 1];
	char space[PAXSHM_NAME_BYTES];           /* the name of the attacked space */
	uint64_t cluster_id;                     /* the cluster id of that space */
	struct process targets[HOSTILE_TARGETS]; /* processes of the storm that belong to other users */
	atomic_bool only_floods;
	atomic_uint intrusions; /* counts successful attacks: accepted greetings, and delivered signals */
	atomic_ulong count[HOSTILE_COUNTS];
};

/* The test calls these while it uses the attacked space. Without hostile_begin(), the others do nothing. */
void hostile_begin(struct account user, uint64_t seed);
unsigned hostile_hosts(void); /* returns the set of hosts on which the hostile user runs */
const char *hostile_space(void);
void hostile_update_targets(void);
void hostile_only_flood(bool on);
uint64_t hostile_count(enum hostile_count what);
void hostile_explain(void);
/* Waits until every attack has taken place, kills the hostile programs, and prints the counts. */
void hostile_end(void);

#endif
