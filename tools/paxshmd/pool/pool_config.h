/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_config: derives the configuration of a pool's guest or voter from the roster.
 *
 * Errors are explained in why[CONFIG_WHY].
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_POOL_POOL_CONFIG_H
#define PAXSHM_TOOLS_PAXSHMD_POOL_POOL_CONFIG_H

#include "tools/paxshmd/config/config.h"
#include "tools/paxshmd/pool/roster.h"

/* Sets the pool's settings and hosts. `reached`: an address at which this host has reached the pool. The host of the
 * configuration, c->hosts[0], is the voter if `guest` is NULL. */
void pool_config_fill(struct config *c, const struct roster *r, const struct config_host *guest,
		      const union address *reached);

/* Reads the latest roster, and compares it with `known`. Returns 0, -ECANCELED if the pool was replaced, -ERANGE if the
 * generation has fallen, or an error of roster_file_read(). */
int pool_config_read_roster(const char *directory, const struct roster *known, struct roster *ret, char *why);

/* Returns whether the two rosters give a guest the same configuration. */
bool pool_config_has_same_hosts(const struct roster *a, const struct roster *b);

#endif
