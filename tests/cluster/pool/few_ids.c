/* SPDX-License-Identifier: Apache-2.0 */
/*
 * few_ids: linked into a test build of paxshmd, it limits the voter to $FEW_IDS host ids from the range of a crowded
 * pool, plus two spare ids. Unlike the reservations of reserve_ids.c, this limit survives a change of voter.
 */
#include <stdlib.h>

#include "tools/paxshmd/io/peers/host_ids.h"

#define SPARE_IDS 2u

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
__typeof__(host_ids_offer) __real_host_ids_offer, __wrap_host_ids_offer;

uint16_t __wrap_host_ids_offer(struct host_ids *ids, const bool used[HOSTS_MAX], uint64_t ticket, bool may_use_spare,
			       uint64_t now_ns)
{
	const char *few = getenv("FEW_IDS");
	unsigned first = HOST_ID_SPARE - (few ? (unsigned)strtoul(few, NULL, 10) : 1);
	bool closed[HOSTS_MAX];

	for (unsigned host = 0; host < HOSTS_MAX; host++)
		closed[host] = used[host] || host < first || host >= HOST_ID_SPARE + SPARE_IDS;
	return __real_host_ids_offer(ids, closed, ticket, may_use_spare, now_ns);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
