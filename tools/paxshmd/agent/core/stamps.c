/* SPDX-License-Identifier: Apache-2.0 */
/* stamps: the time stamps of a request that has the flag PAXSHM_STAMPS. */
#include "tools/paxshmd/agent/internal.h"

uint64_t agent_stamp(const struct agent *a)
{
	return a->config.clock_ns ? a->config.clock_ns() : a->now_ns - a->suspended_ns;
}

void stamps_taken(struct agent *a, uint32_t i)
{
	memset(a->stamps.at[i], 0, sizeof(a->stamps.at[i]));
	a->stamps.at[i][STAMP_TAKEN] = agent_stamp(a);
	if (a->stamps.n_unsent < ARRAY_LEN(a->stamps.unsent))
		a->stamps.unsent[a->stamps.n_unsent++] = i;
}

void stamps_sent(struct agent *a)
{
	for (; a->stamps.n_unsent; a->stamps.n_unsent--)
		a->stamps.at[a->stamps.unsent[a->stamps.n_unsent - 1]][STAMP_SENT] = agent_stamp(a);
}

/* A request that has no command by the end of the step was granted locally, or waits for room. It gets no
 * STAMP_SENT. */
void stamps_step_ends(struct agent *a)
{
	a->stamps.n_unsent = 0;
}

void stamps_chosen(struct agent *a, uint64_t at_ns)
{
	a->stamps.chosen_ns = at_ns;
}

void stamps_granted(struct agent *a, uint32_t i, uint64_t ret_stamp_ns[STAMPS])
{
	memcpy(ret_stamp_ns, a->stamps.at[i], sizeof(a->stamps.at[i]));
	ret_stamp_ns[STAMP_CHOSEN] = a->stamps.chosen_ns;
	ret_stamp_ns[STAMP_GRANTED] = agent_stamp(a);
}
