/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlock_watch: a thread that has waited for a second tells the agent which locks it holds meanwhile, and learns
 * whether it is to end a deadlock (shm/session/wait_report.h). A shorter wait only fills in the structure.
 *
 * Used by: lock.c.
 */
#ifndef PAXSHM_LIB_LOCKS_DEADLOCK_WATCH_H
#define PAXSHM_LIB_LOCKS_DEADLOCK_WATCH_H

#include "shm/session/wait_report.h"
#include "lib/core/wait_limit.h"

#define ENCLOSING_MAX 16u /* the outermost ones count */

struct paxshm_lock_handle;

struct deadlock_watches { /* of a session */
	bool asks;        /* PAXSHM_DEADLOCKS; atomic */
	uint16_t number;  /* of the last wait that was reported; under the mutex */
	uint16_t n_enclosing;
	struct wait_hold enclosing[ENCLOSING_MAX];
};

struct deadlock_watch {          /* of one acquire, on its thread's stack */
	struct wait_watch watch; /* first: deadlock_watch_look() gets it back */
	const struct paxshm_lock_handle *wanted;
	uint32_t mode;
	uint16_t place, number; /* number 0: nothing was reported */
};

/* When a session is opened. `enclosing`: the value of ENCLOSING_VARIABLE, or NULL. */
void deadlock_watches_init(struct deadlock_watches *d, bool asks, const char *enclosing);

/* For the Python package, whose programs do not open their session themselves. */
static inline void deadlock_watches_ask(struct deadlock_watches *d, bool asks)
{
	atom_store_relaxed(&d->asks, asks);
}

int deadlock_watch_look(struct wait_watch *watch);

static inline struct deadlock_watch deadlock_watch_for(const struct paxshm_lock_handle *wanted, uint32_t mode)
{
	return (struct deadlock_watch){ .watch.look = deadlock_watch_look, .wanted = wanted, .mode = mode };
}

/* Withdraws the report. Before the acquire returns, if `number` is set. */
void deadlock_watch_end(const struct deadlock_watch *w);

#endif
