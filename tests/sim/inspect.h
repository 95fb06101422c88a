/* SPDX-License-Identifier: Apache-2.0 */
/* inspect: looks into an agent between two steps, for the simulator and the agent's suites. */
#ifndef PAXSHM_TESTS_SIM_INSPECT_H
#define PAXSHM_TESTS_SIM_INSPECT_H

#include "tools/paxshmd/agent.h"

struct agent_snapshots {  /* counters since the agent started */
	uint64_t sent;    /* snapshots that the agent began to send */
	uint64_t early;   /* records that were copied into a snapshot early, because they were about to change */
	uint64_t begun;   /* snapshots that the agent began to receive */
	uint64_t refused; /* snapshots that failed verification */
	uint64_t installed;
	uint64_t parts;  /* parts installed, summed over all snapshots */
	uint64_t learnt; /* slots that were chosen while a snapshot was received */
};

/* Returns the relay through which the leader `a` feeds `host`; 0: none. */
uint16_t agent_relay_of(const struct agent *a, uint16_t host);
bool agent_rechecks(const struct agent *a, uint32_t lock); /* A timer will settle this host lock. */
struct undo *agent_undo(struct agent *a);
struct agent_snapshots agent_snapshots(const struct agent *a);

/* Checks the invariants that are too costly for assertions. Returns NULL, or what is wrong. */
const char *agent_check(const struct agent *a);

#endif
