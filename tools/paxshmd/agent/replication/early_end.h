/* SPDX-License-Identifier: Apache-2.0 */
/* early_end: the voter of a pool ends a guest that holds nothing soon after its link has closed, and does not wait for
 * its lease. The guest may be alive; pool/README.md says why that is safe. */
#ifndef PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_EARLY_END_H
#define PAXSHM_TOOLS_PAXSHMD_AGENT_REPLICATION_EARLY_END_H

#include "tools/paxshmd/agent.h"

struct early_end {
	struct guest_link {
		uint64_t ends_ns;             /* the guest may be ended from then on; 0: no link has closed */
		uint64_t incarnation, number; /* of the last NO_HANDOFF on the latest link */
	} links[HOSTS_MAX];
	uint64_t look_at_ns;
	bool is_urgent; /* a waiter's link is closed, and the next slot may grant it the lock */
};

void early_end_link_up(struct agent *a, uint16_t host);
void early_end_link_down(struct agent *a, uint16_t host);
void receive_no_handoff(struct agent *a, uint16_t from, struct reader *r);
/* True: the pending commands begin with HOST_DOWNs. Propose them at once, before another command can get ahead. */
bool early_end_decide(struct agent *a);
uint64_t early_end_wake_at(const struct agent *a);

#endif
