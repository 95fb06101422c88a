/* SPDX-License-Identifier: Apache-2.0 */
/*
 * id_request: asks the leader of a pool for a host id and a name.
 *
 * Used by: pool_member.c.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_ID_REQUEST_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_ID_REQUEST_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/pool/roster.h"

struct id_request {
	/* Set by the caller. */
	const char *directory;
	struct roster roster;

	uint64_t ticket;
	uint16_t id;
	char name[NAME_BYTES];
	union address reached; /* an address at which the leader has answered this host */
};

/* Asks once, for a name like `name`. Returns 0 or -errno, explained in why[CONFIG_WHY]. These may pass:
 *
 *   -EHOSTUNREACH   no leader can be reached
 *   -ETIMEDOUT      the voter can, but has not answered within `wait_ms`
 *   -EINPROGRESS    the pool has had no voter yet
 *   -EUSERS         it is full
 */
int id_request_send(struct id_request *q, const char *name, unsigned wait_ms, char *why);

/* "login1, login2": the nodes of the voters. Returns ret. */
#define VOTER_HOSTS_TEXT 400u
const char *id_request_voter_hosts(const struct roster *r, char ret[VOTER_HOSTS_TEXT]);

#endif
