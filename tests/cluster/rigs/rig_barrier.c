/* SPDX-License-Identifier: Apache-2.0 */
/* The rig's functions that wait until the hosts' tables have caught up. */
#include "tests/cluster/rigs/barrier.h"
#include "tests/cluster/rigs/rig.h"

void rig_barrier(void)
{
	paxshm_session *sessions[RIG_HOSTS];
	unsigned count = 0;
	int rc;

	for (unsigned n = 1; n <= rig->n; n++)
		if (rig_runs(n) && !rig->host[n].stopped)
			sessions[count++] = rig_watch(n);
	RIG_WAIT((rc = barrier_try(sessions, count)) == 0, "%s", paxshm_strerror(rc));
}

uint32_t rig_waiting(unsigned n, const char *key)
{
	int rc;

	RIG_WAIT((rc = barrier_catch_up(rig_watch(n))) == 0, "host %u: %s", n, paxshm_strerror(rc));
	return rig_waiting_stale(n, key);
}
