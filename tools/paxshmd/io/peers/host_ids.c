/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxshmd/io/peers/host_ids.h"

#include "lib/job/cluster_kind.h"

bool host_ids_is_reserved(const struct host_ids *ids, uint16_t host, uint64_t now_ns)
{
	return now_ns < ids->at[host].reserved_until_ns;
}

static_assert(!(HOSTS_MAX & (HOSTS_MAX - 1)), "no odd stride has a factor in common with HOSTS_MAX");

static bool comes_before(const struct host_ids *ids, uint16_t a, uint16_t b)
{
	bool is_same_range =
		(a < POOL_CROWDED_ID) == (b < POOL_CROWDED_ID) && (a < HOST_ID_SPARE) == (b < HOST_ID_SPARE);

	return is_same_range ? ids->at[a].vanished_ns < ids->at[b].vanished_ns : a < b;
}

uint16_t host_ids_offer(struct host_ids *ids, const bool used[HOSTS_MAX], uint64_t ticket, bool may_use_spare,
			uint64_t now_ns)
{
	unsigned first = (unsigned)(hash_mix(ticket) % HOSTS_MAX);
	/* An odd stride visits all ids. With 1, many searches would enter a range at its first id, and choose that. */
	unsigned stride = (unsigned)(hash_mix(ticket) / HOSTS_MAX % HOSTS_MAX) | 1;
	uint16_t best = 0;

	for (unsigned i = 0; i < HOSTS_MAX; i++) {
		uint16_t host = (uint16_t)((first + i * stride) % HOSTS_MAX);

		if (!host || used[host] || (host >= HOST_ID_SPARE && !may_use_spare))
			continue;
		if (!host_ids_is_reserved(ids, host, now_ns)) {
			if (!best || comes_before(ids, host, best))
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
