/* SPDX-License-Identifier: Apache-2.0 */
/*
 * member: a keeper whose configuration follows the roster. Jobs and servers both run one.
 *
 * Errors are explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_MEMBER_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_MEMBER_H

#include "tools/paxshmd/parent/keeper_child.h"
#include "tools/paxshmd/pool/join.h"

struct member {
	struct join join;
	uint64_t state; /* of a server; 0: a job */
	struct config *config;
	struct keeper_child *keeper;
};

/* Makes `addresses` this host's, and configures it from the roster that `join` has. */
void member_configure(struct member *m, const union address *addresses, unsigned n);

/* Makes `next` the roster of `join`, and reloads the keeper if the hosts have changed. 0 or -errno. */
int member_apply(struct member *m, const struct roster *next, char *why);

/* Reads the roster, applies it, and lets the agent of a server renew leases for ROSTER_NOTICE_S. 0; -ECANCELED: the
 * folder belongs to another cluster now; -ESTALE: its generation has fallen; or an error of roster_file_read() or
 * member_apply(), and nothing has changed. */
int member_follow(struct member *m, char *why);

/* After keeper_child_failed(): whether the agent has ended because another host has its id. */
bool member_has_lost_id(const struct member *m);

/* For a host that has its id, and is not registered by join_deadline_ns(). Returns -ETIMEDOUT. */
int member_explain_unregistered(const struct member *m, char *why);

#endif
