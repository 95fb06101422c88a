/* SPDX-License-Identifier: Apache-2.0 */
/*
 * waits: checks promptness (docs/dev/design.md). It judges an agent's state and not the time of a wait, because a
 * periodic pass or a later request would end most stalls before any limit.
 */
#ifndef PAXSHM_TESTS_SIM_WAITS_H
#define PAXSHM_TESTS_SIM_WAITS_H

struct sim;
struct host;

/* Checks that each waiter of an agent that goes to sleep has a reason to wait, whose end will wake the agent. */
void waits_check_asleep(struct sim *s, const struct host *h);

#endif
