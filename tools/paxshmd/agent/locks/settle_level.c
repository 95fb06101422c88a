/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settle_level: requests whose commands an agent of an earlier build cannot read (replication/levels.c).
 *
 * Such a request waits until this host knows the level of every host, and is refused if one is too old. The leader has
 * the last word, because a host may join meanwhile: it replaces a command that it refuses with a RELEASE that has no
 * effect. This host then forgets the levels, asks the leader again, and treats the request as a new one
 * (cluster_command_refused()).
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>
#include <syslog.h>

#define LOG_AGAIN_NS (60 * NS_PER_S)

static void log_too_old(struct agent *a)
{
	if (!agent_may_log(a, &a->settle_level.logged_ns, LOG_AGAIN_NS))
		return;
	agent_log(a, LOG_WARNING,
		  "event=level.missing host=%u text=\"semaphores, values, counters and conversion are refused, because "
		  "the paxshmd of that host is too old: install this version there\"",
		  level_oldest_host(a));
}

int settle_level_check(struct agent *a, uint32_t level)
{
	switch (level_known(a, level)) {
	case KNOWN_YES: return 0;
	case KNOWN_NO: log_too_old(a); return -EOPNOTSUPP;
	default: a->settle_level.awaited |= 1u << level; return -EAGAIN;
	}
}

void settle_level_tick(struct agent *a)
{
	for (uint32_t level = 0; a->settle_level.awaited >> level; level++) {
		if (!(a->settle_level.awaited & 1u << level) || level_known(a, level) == KNOWN_NOT_YET)
			continue;
		a->settle_level.awaited &= ~(1u << level);
		settle_all_soon(a);
	}
}
