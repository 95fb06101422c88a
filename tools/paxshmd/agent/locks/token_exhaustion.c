/* SPDX-License-Identifier: Apache-2.0 */
/*
 * token_exhaustion: keeps the tokens of an era below those of the next one.
 *
 * The next era begins at a fixed token, because no voter remembers how far this one came. So a host asks for no
 * delegation near that token. Each host decides this by its own tables; the log is applied as before, alike on hosts of
 * every version. The reserve covers commands that are under way and hosts that wait in a queue.
 */
#include "tools/paxshmd/agent/internal.h"

#include <syslog.h>

#define RESERVE (4096ull * LOCK_RANGE)
#define LOW (era_begin(1) / 4)
#define SAID_NS (600 * NS_PER_S)

static uint64_t tokens_left(const struct agent *a, const struct host_lock *l)
{
	uint64_t end = era_begin(a->tables->agreed.era + 1) - RESERVE, base = host_lock_value(a, l).base;
	uint64_t next = base ? base : token_above_floor(&host_lock_table(a, l->name)->agreed);

	return end - MIN(next, end);
}

bool tokens_exhausted(struct agent *a, uint32_t lock)
{
	uint64_t left = agent_registered(a) ? tokens_left(a, host_lock_of(a, lock)) : LOW;

	if (!left && agent_may_log(a, &a->token_log.exhausted_ns, SAID_NS))
		agent_log(a, LOG_ERR,
			  "event=tokens.exhausted era=%u text=\"the fencing tokens of this era are used up, and "
			  "acquires are refused: begin the next era, see paxshmd(8)\"",
			  a->tables->agreed.era);
	else if (left && left < LOW && agent_may_log(a, &a->token_log.low_ns, SAID_NS))
		agent_log(a, LOG_WARNING,
			  "event=tokens.low era=%u shared_delegations=%llu text=\"less than a quarter of the fencing "
			  "tokens of this era is left: plan to begin the next era, see paxshmd(8)\"",
			  a->tables->agreed.era, (unsigned long long)(left / LOCK_SHARED_RANGE));
	return !left;
}
