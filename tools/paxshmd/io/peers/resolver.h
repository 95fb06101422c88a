/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolver: looks up the names of hosts again and again, and reports changed addresses. A name server may take seconds
 * to answer, so a thread asks it. No thread is started if the configuration has no names, only addresses.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_RESOLVER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_RESOLVER_H

#include "tools/paxshmd/config/config.h"

struct resolver;

struct resolved {
	uint32_t host; /* index in config->hosts */
	union address addresses[ADDRESSES_MAX];
};

/* Looks up the voters and this host itself, and compares with the addresses in `config`, which must stay as it is.
 * Returns 0 or -errno. *ret is NULL if there are no names to look up. The thread ends with the process. */
int resolver_start(struct resolver **ret, const struct config *config);

int resolver_fd(const struct resolver *r); /* readable: an address has changed */
bool resolver_next(struct resolver *r, struct resolved *ret);
/* Repeats the lookups within seconds instead of half a minute. Call it when a host cannot be reached at its address.
 * `r` may be NULL. */
void resolver_hurry(struct resolver *r);

#endif
