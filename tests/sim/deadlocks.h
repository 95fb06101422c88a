/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlocks: programs that acquire a second lock while they hold one, in any order, and what must hold of the agents'
 * reports. Two simulated threads of a program play one real thread: the outer one holds, and the inner one waits.
 */
#ifndef PAXSHM_TESTS_SIM_DEADLOCKS_H
#define PAXSHM_TESTS_SIM_DEADLOCKS_H

#include "shm/lock_access.h"

#define NESTINGS 32u /* a set of them is one word */

struct sim;
struct client;
struct thread;

struct nesting {
	struct client *client; /* NULL: not in use */
	uint32_t client_id;
	struct thread *outer, *inner; /* inner NULL: the wait has not begun */
	uint32_t held, wanted;        /* keys */
	struct lock_access held_as, wanted_as;
	bool asks, possible;
	uint16_t number;
	uint64_t act_ns, end_ns; /* when it begins or reports its wait; when it gives up */
	/* The oracle's. */
	bool was_in_cycle, was_highest, told;
	uint64_t untold_since_ns; /* it is in a cycle that the agents must find; 0: it is not */
};

struct sim_deadlocks {
	bool on;
	unsigned to_begin; /* acquires, after the faults */
	uint16_t numbers;
	uint64_t verdicts, log_lines;
	struct nesting nesting[NESTINGS];
};

void deadlocks_start(struct sim *s);
void deadlocks_happen(struct sim *s);
bool deadlocks_done(const struct sim *s);

void deadlocks_acquire_ends(struct sim *s, struct client *c, struct thread *t); /* with the lock, or without */
bool deadlocks_keep_holding(const struct sim *s, const struct client *c, const struct thread *t);
void deadlocks_logged(struct sim *s, const char *line);

#endif
