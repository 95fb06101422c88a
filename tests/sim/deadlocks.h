/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlocks: programs that acquire a second lock while they hold one, in any order, and the checks of the agents'
 * deadlock reports. In a "nesting", two simulated threads model one real thread: the outer holds, the inner waits.
 */
#ifndef PAXSHM_TESTS_SIM_DEADLOCKS_H
#define PAXSHM_TESTS_SIM_DEADLOCKS_H

#include "shm/lock_access.h"

#define NESTINGS 32u /* so that a bitmap of all `struct nesting` fits in a uint32_t */

struct sim;
struct client;
struct thread;

struct nesting {
	struct client *client; /* NULL: not in use */
	uint32_t client_id;
	struct thread *outer, *inner; /* `outer` holds, `inner` waits; inner NULL: the wait has not begun */
	uint32_t held, wanted;        /* key indexes */
	struct lock_access held_as, wanted_as;
	bool asks, possible;
	uint16_t number;
	uint64_t act_ns, end_ns; /* when it next begins or reports its wait; when it gives up */
	/* What the checks have observed. */
	bool was_in_cycle, was_highest, told;
	uint64_t untold_since_ns; /* since when it is in a deadlock that the agents must report; 0: it is not */
};

struct sim_deadlocks {
	bool on;
	unsigned to_begin; /* how many nested acquisitions are still to be started after the faults */
	uint16_t numbers;
	uint64_t verdicts, log_lines;
	struct nesting nesting[NESTINGS];
};

void deadlocks_start(struct sim *s);
void deadlocks_happen(struct sim *s);
bool deadlocks_done(const struct sim *s);

void deadlocks_acquire_ends(struct sim *s, struct client *c, struct thread *t); /* after success or failure */
bool deadlocks_keep_holding(const struct sim *s, const struct client *c, const struct thread *t);
void deadlocks_logged(struct sim *s, const char *line);

#endif
