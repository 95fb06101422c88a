/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/voters.h"

bool is_voter(const struct paxshm_host *host)
{
	return host->role == ROLE_VOTER || host->role == ROLE_VOTELESS;
}

bool is_settled(paxshm_session *s, const struct paxshm_status *st)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	uint32_t cursor = 0;

	while (paxshm_next_host(s, &cursor, &host) > 0) {
		if (is_voter(&host) && (host.role == ROLE_VOTELESS || (!host.linked && host.id != st->host_id)))
			return false;
	}
	return st->quorum;
}

bool is_older(int link)
{
	return link > 0 && link & PAXSHM_LINK_OLDER;
}
