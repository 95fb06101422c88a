/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resolver: looks up the names of hosts again and again, and reports changed addresses. A name server may take seconds
 * to answer, so a thread asks it. There is none if the configuration has no names, only addresses.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_PEERS_RESOLVER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_PEERS_RESOLVER_H

#include "tools/paxshmd/config/config.h"

struct resolver;

struct resolved {
	uint32_t host; /* index in config->hosts */
	union address addresses[ADDRESSES_MAX];
};

/* Looks up the voters and this host itself, and compares with the addresses in `config`, which must stay as it is. 0
 * (*ret NULL: there are no names) or -errno. The thread ends with the process. */
int resolver_start(struct resolver **ret, const struct config *config);

int resolver_fd(const struct resolver *r); /* readable: an address has changed */
bool resolver_next(struct resolver *r, struct resolved *ret);
/* A host cannot be reached at its address: looks up again within seconds, not only in half a minute. NULL is fine. */
void resolver_hurry(struct resolver *r);

#endif
