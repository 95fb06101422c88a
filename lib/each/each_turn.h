/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_turn: what an idle worker does while it has the turn. It gets or makes a plan, watches the pieces that remain,
 * and decides whether the run has ended.
 *
 * Used by: each.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_TURN_H
#define PAXSHM_LIB_EACH_EACH_TURN_H

#include "lib/each/each_worker.h"

/* With `only_plans`, it begins no piece. Returns an enum step, PAXSHM_INCOMPLETE or another error. */
int each_turn_use(struct paxshm_each *e, bool only_plans, struct wait_limit limit);

#endif
