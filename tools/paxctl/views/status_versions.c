/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/views/status_versions.h"

#include "lib/base/print.h"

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

void print_older(paxshm_session *s)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	uint32_t cursor = 0;
	unsigned n = 0;

	while (paxshm_next_host(s, &cursor, &host) > 0)
		if (is_older(paxshm_link(s, host.id)))
			print("%s%s", n++ ? ", " : "versions  ", host.name);
	if (n)
		print(" %s an earlier paxshmd: upgrade to use the new features\n", n == 1 ? "runs" : "run");
}
