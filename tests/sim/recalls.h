/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recalls: a lock is released for an ACQUIRE that is only proposed. This file aims faults at that moment, and counts
 * what became of the ACQUIRE. The usual checks of holders and tokens judge the result.
 */
#ifndef PAXSHM_TESTS_SIM_RECALLS_H
#define PAXSHM_TESTS_SIM_RECALLS_H

#include "shm/state/command.h"
#include "tools/paxshmd/agent.h"

struct sim;
struct key;

/* Notes a RECALL frame. */
void recalls_sent(struct sim *s, uint16_t leader, const struct agent_action *send);

/* Is called before the reference model applies an exclusive RELEASE. */
void recalls_released(struct sim *s, struct key *k, const struct command *release);

#endif
