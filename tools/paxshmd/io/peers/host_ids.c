/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/host_ids.h"

bool host_ids_is_reserved(const struct host_ids *ids, uint16_t host, uint64_t now_ns)
{
	return now_ns < ids->at[host].reserved_until_ns;
}

uint16_t host_ids_offer(struct host_ids *ids, const bool used[HOSTS_MAX], uint64_t ticket, uint64_t now_ns)
{
	unsigned first = (unsigned)(hash_mix(ticket) % HOSTS_MAX);
	uint16_t best = 0;

	for (unsigned i = 0; i < HOSTS_MAX; i++) {
		uint16_t host = (uint16_t)((first + i) % HOSTS_MAX);

		if (!host || used[host])
			continue;
		if (!host_ids_is_reserved(ids, host, now_ns)) {
			if (!best || ids->at[host].vanished_ns < ids->at[best].vanished_ns)
				best = host;
		} else if (ids->at[host].ticket == ticket) {
			best = host;
			break;
		}
	}
	if (best) {
		ids->at[best].reserved_until_ns = now_ns + HOST_ID_RESERVED_NS;
		ids->at[best].ticket = ticket;
	}
	return best;
}

void host_ids_linked(struct host_ids *ids, uint16_t host)
{
	ids->at[host] = (struct host_id){ 0 };
}

void host_ids_returned(struct host_ids *ids, uint16_t host)
{
	ids->at[host].is_returned = true;
}

void host_ids_unlinked(struct host_ids *ids, uint16_t host, uint64_t now_ns)
{
	if (!ids->at[host].is_returned)
		ids->at[host].vanished_ns = now_ns;
}
