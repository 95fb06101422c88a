/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grants_paused: this host grants no locks while the reactor says so (AGENT_PAUSE_GRANTS). The reactor does that when
 * other hosts may have a different list of voters, or have one and take precedence (io/peers/split_brain.h).
 *
 * Meanwhile it has no lease, so its programs may not use the locks that they hold. Nor does it renew the leases of
 * other hosts: if it leads, all hosts that follow it stop within a host lease. Paxos goes on, and no lock is lost.
 */
#include "tools/paxshmd/agent/internal.h"

void grants_paused_set(struct agent *a, enum grants_paused how)
{
	if (how != GRANTS_ALLOWED)
		leases_pause(a);
	else if (a->grants_paused != GRANTS_ALLOWED)
		leases_continue(a);
	a->grants_paused = how;
}

void grants_paused_tick(struct agent *a)
{
	if (a->grants_paused != GRANTS_ALLOWED)
		leases_pause(a); /* repeated, because an incarnation may have been registered meanwhile */
}
