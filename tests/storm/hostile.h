/* SPDX-License-Identifier: Apache-2.0 */
/*
 * hostile: another user of the site, who does all the harm that he can to the checked programs. On two hosts his
 * program (hostile_program.c) commits one misdeed after the other, for as long as the storm lasts. He reaches only what
 * the storm has started: its sockets, its ports and its processes. His counters show that each misdeed took place; the
 * checks of crew.h and named.h show that it did no harm.
 */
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
	/* How a link of the victim's space to this host begins, signed with a wrong key. */
	unsigned char hello[HOSTILE_HELLO];
	size_t hello_len;
	struct process doer; /* the process of his current misdeed */
};

/* A file, which his programs map too. */
struct hostile_memory {
	unsigned n_hosts;
	struct hostile_host host[RIG_HOSTS + 1];
	char space[PAXSHM_NAME_BYTES];           /* the victim's */
	uint64_t cluster_id;                     /* of that space */
	struct process targets[HOSTILE_TARGETS]; /* all are the storm's, and none is his */
	atomic_bool only_floods;
	atomic_uint intrusions; /* greetings that were not refused, and signals that hit another user */
	atomic_ulong count[HOSTILE_COUNTS];
};

/* For the test's own process, whose rig is in the victim's space. Without hostile_begin() the others do nothing. */
void hostile_begin(struct account user, uint64_t seed);
unsigned hostile_hosts(void); /* the set on which he runs */
const char *hostile_space(void);
void hostile_tend(void); /* renews the list of targets */
void hostile_only_flood(bool on);
uint64_t hostile_count(enum hostile_count what);
void hostile_explain(void);
/* Waits until every misdeed has taken place, and ends his programs. Prints what was counted. */
void hostile_end(void);

#endif
