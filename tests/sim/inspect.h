/* SPDX-License-Identifier: Apache-2.0 */
/* inspect: looks into an agent between two steps, for the simulator and the agent's suites. */
#ifndef PAXSHM_TESTS_SIM_INSPECT_H
#define PAXSHM_TESTS_SIM_INSPECT_H

#include "tools/paxshmd/agent.h"

struct agent_snapshots {    /* since the agent started */
	uint64_t sent;      /* or begun to be */
	uint64_t early;     /* records copied out of order because the original was about to change */
	uint64_t begun;     /* received: the first bytes came */
	uint64_t refused;   /* by verification */
	uint64_t installed; /* here */
	uint64_t parts;     /* installed, of all snapshots */
	uint64_t learnt;    /* slots that were chosen while a snapshot was received */
};

uint16_t agent_relay_of(const struct agent *a, uint16_t host); /* through which this leader feeds it; 0: none */
struct undo *agent_undo(struct agent *a);
struct agent_snapshots agent_snapshots(const struct agent *a);

/* Checks the invariants that are too costly for assertions. Returns NULL, or what is wrong. */
const char *agent_check(const struct agent *a);

#endif
