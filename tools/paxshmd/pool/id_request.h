/* SPDX-License-Identifier: Apache-2.0 */
/*
 * id_request: asks the voter of a pool for a host id and a name.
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
	union address reached; /* an address at which the voter has answered this host */
};

/* Asks the voter once for an id and for `name`, to which the voter may add a suffix. Returns 0 or -errno, explained in
 * why[CONFIG_WHY]. These errors may be temporary:
 *
 *   -EHOSTUNREACH   the voter cannot be reached
 *   -ETIMEDOUT      it can be reached, but has not answered within `wait_ms`
 *   -EINPROGRESS    the pool has had no voter yet
 *   -EUSERS         the pool is full
 */
int id_request_send(struct id_request *q, const char *name, unsigned wait_ms, char *why);

#endif
