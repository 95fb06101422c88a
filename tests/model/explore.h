/* SPDX-License-Identifier: Apache-2.0 */
/*
 * explore: an explicit-state model checker. It visits each reachable state of a model (a "world") once, and checks the
 * invariants there. It also finds deadlocks, and livelocks: cycles of states without an exit (by Tarjan's search for
 * strongly connected components).
 * States are identified by 64-bit hashes. Among 10^7 states, the chance of a collision is 3 in 10^6.
 */
#ifndef PAXSHM_TESTS_MODEL_EXPLORE_H
#define PAXSHM_TESTS_MODEL_EXPLORE_H

#ifndef WORLD_MOVES /* a test with a model of its own defines this, and includes explore.c */
#include "tests/model/gate_world.h"
#endif

struct explored {
	uint64_t states, moves, ends;
	unsigned deepest;
	const char *wrong; /* the violated invariant, or NULL */
	bool whole;        /* false: the search stopped at its limit of states */
};

/* Explores up to `most` states. Prints the moves that lead to a failure to `trace`, a FILE, unless that is NULL. */
struct explored explore(const struct world_bounds *bounds, uint64_t most, void *trace);

#endif
