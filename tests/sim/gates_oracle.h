/* SPDX-License-Identifier: Apache-2.0 */
/* gates_oracle: checks the owners of gates against the agent state, also as a crash inside a step would leave it. */
#ifndef PAXSHM_TESTS_SIM_GATES_ORACLE_H
#define PAXSHM_TESTS_SIM_GATES_ORACLE_H

#include "tools/paxshmd/agent/core/agent_state.h"

struct sim;
struct host;

/* Pointers into the agent state, or into a rolled-back copy of it. */
struct state_view {
	const struct agent_state_header *header;
	const struct session_record *sessions;
	const struct request *claims;
	const struct host_lock *locks;
};

struct state_view state_view_of(const struct host *h);
void gates_check_state(struct sim *s, const struct host *h, const struct state_view *view);

#endif
