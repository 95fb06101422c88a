/* SPDX-License-Identifier: Apache-2.0 */
/* config_size: the limits that the settings give an agent, and the largest that it can run with. */
#include <errno.h>

#include "lib/base/base.h"
#include "tools/paxshmd/config/config.h"

#define LEAN_LOG_SLOTS 1024u /* of 4 KiB each */

struct config_size config_size(const struct config *c)
{
	return (struct config_size){
		.locks = c->locks, .cells = c->cells, .claims = c->claims, .sessions = c->sessions, .is_lean = c->lean
	};
}

static struct agent_limits limits_of(struct config_size size)
{
	struct agent_limits limits = agent_limits_for(size.locks);

	if (size.is_lean) {
		limits.log_slots = LEAN_LOG_SLOTS;
		/* One node may need all of a job's locks, beside the name of its starter. */
		limits.requests = MAX(limits.requests, size.locks) + 1;
	}
	if (size.cells)
		limits.capacity.cells = size.cells;
	if (size.claims)
		limits.requests = size.claims;
	if (size.sessions)
		limits.sessions = size.sessions;
	return limits;
}

struct agent_limits config_limits(const struct config *c)
{
	return limits_of(config_size(c));
}

static bool fits(struct config_size size)
{
	struct agent_limits limits = limits_of(size);

	return size.locks <= TABLE_ROWS_MAX && agent_limits_fit(&limits);
}

/* Values may use only half of the cells. The other half gets no pages. */
void config_fit_long_keys(struct config *c)
{
	c->cells = (uint32_t)MIN(2ull * KEY_CELLS * c->locks, TABLE_ROWS_MAX);
	if (!fits(config_size(c)))
		c->cells = 0;
}

uint32_t config_locks_max(struct config_size size)
{
	uint32_t low = 0, high = TABLE_ROWS_MAX;

	while (low < high) {
		size.locks = high - (high - low) / 2;
		if (fits(size))
			low = size.locks;
		else
			high = size.locks - 1;
	}
	return low;
}

int config_check_size(struct config_size size, char *why)
{
	if (fits(size))
		return 0;
	uint32_t most = config_locks_max(size);

	if (!most)
		return because(why, -ERANGE, "no agent can have %u claims; choose fewer", size.claims);
	return because(why, -ERANGE, "%u locks are too many for an agent; choose at most %u%s", size.locks, most,
		       size.claims ? ", or fewer claims" : "");
}
