/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/status/status_health.h"

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/cluster_kind.h"
#include "tools/paxctl/common/capacity.h"
#include "tools/paxctl/common/voters.h"
#include "tools/paxctl/views/status/status_config.h"
#include "tools/paxctl/views/status/status_next.h"

const char *health_text(const struct health *h)
{
	if (h->refused)
		return "FAILED: this host's list of voters differs from another host's";
	if (h->no_quorum)
		return "FAILED: this host has no quorum";
	if (h->obstacle)
		return "FAILED: this host cannot get locks; the cause is shown below";
	if (h->no_lease)
		return "FAILED: this host has no lease";
	if (h->cannot_write)
		return "WARNING: this voter cannot write its state: free or repair its disk";
	if (h->partly_full)
		return "WARNING: locks work, but a part of the tables is full; see \"capacity\" below";
	if (h->voter_down)
		return "WARNING: locks work, but a voter is not connected to this host";
	if (h->voter_without_vote)
		return "WARNING: locks work, but a voter has no vote";
	if (h->no_era_file)
		return "WARNING: locks work, but this voter has not written its era file";
	if (h->config_not_in_force)
		return "WARNING: locks work, but the configuration on disk is not in effect";
	if (h->unlike_voters)
		return "WARNING: locks work, but a host's file lists other voters than the current ones";
	if (h->voters_change)
		return "WARNING: locks work, but a change of the voters is pending";
	if (h->space_unsettled)
		return "WARNING: locks work, but another space is not settled";
	if (h->space_absent)
		return "OK: every voter is connected and has a vote; this space does not exist yet";
	if (h->is_pool)
		return "OK: locks work";
	return "OK: locks work, and every voter is connected and has a vote";
}

bool space_is_absent(const struct paxshm_status *st)
{
	return !st->agent_starts;
}

/* The name of a pool's cluster is made of a prefix, the pool's name and a random suffix. */
static void print_pool(const char *cluster, const char *health)
{
	const char *name = cluster + strlen(POOL_CLUSTER_PREFIX);

	print("pool      %.*s: %s\n", (int)MAX(strrchr(cluster, '-') - name, 0), name,
	      *health == 'O'   ? "healthy"
	      : *health == 'W' ? "works, but needs attention"
			       : "NOT healthy");
}

void print_health(paxshm_session *s, const struct paxshm_status *st, const char *obstacle, bool space_unsettled)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	struct paxshm_next next = PAXSHM_INIT(next);
	struct paxshm_era era = PAXSHM_INIT(era);
	struct paxshm_name_room room = PAXSHM_INIT(room);
	struct health h = {
		.refused = st->refused_by != 0,
		.no_quorum = !st->quorum,
		.obstacle = obstacle != NULL,
		.no_lease = st->lease_until_ns <= paxshm_deadline_ms(0),
		.cannot_write = cannot_write_state(s),
		.no_era_file = paxshm_era(s, &era) == 0 && (era.record < 0),
		.voters_change = paxshm_next_voters(s, &next) > 0,
		.partly_full = is_partly_full(st) || (paxshm_name_room(s, &room) == 0 && room.names >= room.names_max),
		.config_not_in_force = config_obstacle(s, (char[CONFIG_TEXT]){ 0 }) != NULL,
		.space_unsettled = space_unsettled,
		.space_absent = space_is_absent(st),
		.is_pool = cluster_kind(st->cluster) == CLUSTER_OF_POOL,
	};

	h.unlike_voters = h.voters_change && next.reason == PAXSHM_NEXT_ALONE;
	for (uint32_t cursor = 0; paxshm_next_host(s, &cursor, &host) > 0;) {
		h.voter_down |= is_voter(&host) && !host.linked;
		h.voter_without_vote |= host.role == PAXSHM_ROLE_VOTELESS;
	}
	if (h.is_pool)
		print_pool(st->cluster, health_text(&h));
	print("health    %s\n", health_text(&h));
}
