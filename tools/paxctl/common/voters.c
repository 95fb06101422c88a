/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/common/voters.h"

#include <errno.h>

#include "tools/common/config_state.h"

bool is_voter(const struct paxshm_host *host)
{
	return host->role == PAXSHM_ROLE_VOTER || host->role == PAXSHM_ROLE_VOTELESS;
}

bool cannot_write_state(paxshm_session *s)
{
	struct paxshm_era era = PAXSHM_INIT(era);
	struct config_state state;

	return (paxshm_era(s, &era) == 0 && era.record < 0 && era.record != -EAGAIN) ||
	       (config_state_read(paxshm_socket(s), &state) && state.ledger_fails);
}

bool is_settled(paxshm_session *s, const struct paxshm_status *st)
{
	struct paxshm_host host = PAXSHM_INIT(host);
	uint32_t cursor = 0;

	while (paxshm_next_host(s, &cursor, &host) > 0) {
		if (is_voter(&host) && (host.role == PAXSHM_ROLE_VOTELESS || (!host.linked && host.id != st->host_id)))
			return false;
	}
	return st->quorum && !cannot_write_state(s);
}
