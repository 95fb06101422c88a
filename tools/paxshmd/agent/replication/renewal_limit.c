/* SPDX-License-Identifier: Apache-2.0 */
/*
 * renewal_limit: a leader renews leases, its own included, only until the time that its events name. The server of a
 * pool moves that time on while it can see that its cluster has not been replaced (serve/README.md).
 *
 * The limit is a time, and no order to stop, because whoever would give the order may be suspended or hang. The leader
 * still hears the hosts, so it declares none of them down for the renewals that it withholds.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

bool renewal_limit_has_passed(const struct agent *a)
{
	return a->renews_until_ns && a->now_ns >= a->renews_until_ns;
}

/* The limit of another voter may still move on. It gets a leader lease to show that. */
bool renewal_limit_gives_way(struct agent *a)
{
	struct renewal_limit *l = &a->renewal_limit;

	if (!a->commands.leading || !renewal_limit_has_passed(a)) {
		l->withholds_ns = 0;
		l->is_logged = false;
		return false;
	}
	if (!l->withholds_ns)
		l->withholds_ns = a->now_ns;
	if (a->now_ns - l->withholds_ns < a->config.leader_lease_ns)
		return false;
	if (!l->is_logged)
		agent_log(a, LOG_WARNING,
			  "event=renewals.withheld text=\"this host renews no leases until paxctl serve has read the "
			  "cluster's folder again: check that its file system answers\"");
	l->is_logged = true;
	return true;
}
