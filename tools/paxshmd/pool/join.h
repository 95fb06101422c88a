/* SPDX-License-Identifier: Apache-2.0 */
/*
 * join: how a host gets into the cluster of a roster: it asks the leader for an id and a name.
 *
 * Used by: the agents of `paxctl job --join`, and servers.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_JOIN_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_JOIN_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/pool/roster.h"

struct join {
	/* Set by the caller. */
	const char *folder;
	bool is_server;    /* chooses the advice in error messages */
	uint64_t begun_ns; /* CLOCK_MONOTONIC: time limits count from here */

	struct roster roster;
	uint64_t ticket;
	uint16_t id;
	char name[NAME_BYTES];
	union address reached; /* an address at which the leader has answered this host */
};

/* Reads the roster, and asks once for an id and for a name like `name`; that takes at most three seconds. 0; -EAGAIN:
 * call again after join_pause_ms(); or another -errno, explained in why[CONFIG_WHY]. */
int join_ask(struct join *j, const char *name, char *why);
int join_pause_ms(const struct join *j);

/* How long a host tries to reach a leader, and until when. That outlasts a restart of the servers. */
uint64_t join_patience_ns(const struct roster *r);
uint64_t join_deadline_ns(const struct join *j);

/* "login1, login2": the hosts of the voters. Returns ret. */
#define JOIN_HOSTS_TEXT 400u
const char *join_voter_hosts(const struct roster *r, char ret[JOIN_HOSTS_TEXT]);

#endif
