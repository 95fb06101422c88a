/* SPDX-License-Identifier: Apache-2.0 */
/*
 * observer_links: links between observers, which are made when one of them has a use for one.
 *
 * Nothing may depend on such a link, because a firewall may forbid it. Then the attempts become rare.
 */
#include "tools/paxshmd/agent/internal.h"
#include "lib/base/mutant.h"

#define FIRST_PAUSE_BEATS 10u
#define LONGEST_PAUSE_LEASES 8u /* host leases */

void observer_link_wanted(struct agent *a, uint16_t host)
{
	struct observer_link *l = &a->observer_links[host];
	struct agent_action *action;

	if (a->linked[host] || (a->now_ns < l->again_ns && !MUTANT(LINK_WITHOUT_PAUSE)) ||
	    !(action = agent_act(a, ACTION_LINK)))
		return;
	action->to = host;
	l->pause_ns = MIN(MAX(2 * l->pause_ns, FIRST_PAUSE_BEATS * a->config.heartbeat_ns),
			  LONGEST_PAUSE_LEASES * a->config.host_lease_ns);
	l->again_ns = a->now_ns + l->pause_ns;
}

void observer_link_up(struct agent *a, uint16_t host)
{
	a->observer_links[host].pause_ns = 0;
}
