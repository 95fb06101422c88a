/* SPDX-License-Identifier: Apache-2.0 */
/* gates_left: who owns a gate must know it, also after a death in the middle of a step (gates_left.c). */
#ifndef PAXSHM_TESTS_SIM_GATES_LEFT_H
#define PAXSHM_TESTS_SIM_GATES_LEFT_H

#include "tools/paxshmd/agent/core/agent_state.h"

struct sim;
struct host;

/* The agent's memory, or what it would be after a death. */
struct left {
	const struct agent_state_header *header;
	const struct session_record *sessions;
	const struct request *claims;
	const struct host_lock *lines;
};

struct left gates_left(const struct host *h);
void gates_check_left(struct sim *s, const struct host *h, const struct left *left);

#endif
