/* SPDX-License-Identifier: Apache-2.0 */
/* spared_locks: simulated pools treat every lock as wanted. Otherwise a healthy job whose lease has ended would keep
 * its lock, and no check would notice the fault. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_SPARED_LOCKS_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_POOL_SPARED_LOCKS_H

#include "tools/paxshmd/agent/internal.h"

/* Ends the spared hosts as a waiter would. Returns true if the voter has to propose that. */
static inline bool want_spared_locks(struct agent *voter)
{
	bool has_ended = false;

	for (uint16_t host = 1; voter->leases.spares_any && host < HOSTS_MAX; host++) {
		if (!host_is_spared(voter, host) ||
		    voter->leases.hosts[host].condemned == voter->leases.hosts[host].incarnation)
			continue;
		leases_declare_down(voter, host);
		has_ended = true;
	}
	return has_ended;
}

#endif
