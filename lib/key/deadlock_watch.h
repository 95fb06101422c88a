/* SPDX-License-Identifier: Apache-2.0 */
/*
 * deadlock_watch: a thread that has waited for a second tells the agent which locks it holds meanwhile, and learns
 * whether it must give up in order to break a deadlock (shm/session/wait_report.h). A shorter wait sends nothing.
 * If the program has not asked for that error, the thread prints a deadlock that lasts.
 *
 * Used by: lock.c and lib/once.
 */
#ifndef PAXSHM_LIB_KEY_DEADLOCK_WATCH_H
#define PAXSHM_LIB_KEY_DEADLOCK_WATCH_H

#include "lib/session/wait_limit.h"
#include "shm/session/wait_report.h"

#define ENCLOSING_MAX 16u /* if there are more enclosing locks, only the outermost ones are reported */

struct paxshm_lock_handle;
struct paxshm_session;

struct deadlock_watches { /* of a session */
	bool asks;        /* atomic: the program wants -EDEADLK (PAXSHM_DEADLOCKS) */
	uint16_t number;  /* of the last wait that was reported; under the mutex */
	uint16_t n_enclosing;
	struct wait_hold enclosing[ENCLOSING_MAX];
};

struct deadlock_watch {          /* of one acquire, on its thread's stack */
	struct wait_watch watch; /* must be first, because deadlock_watch_look() casts its pointer back */
	const struct paxshm_lock_handle *wanted;
	uint32_t mode;
	uint16_t place, number; /* index in `rings->waits`, and id of the wait (0 until it is reported) */
	uint64_t deadline_ns, first_look_ns;
	uint64_t cycle, search_ns; /* a hash of the cycle that the last search found, and when the next search is due */
};

/* Called when a session is opened. `enclosing` is the value of ENCLOSING_VARIABLE, or NULL. */
void deadlock_watches_init(struct deadlock_watches *d, bool asks, const char *enclosing);

/* Switches PAXSHM_DEADLOCKS on or off in an open session. The Python package needs this, because its programs do not
 * open their session themselves. */
static inline void deadlock_watches_ask(struct deadlock_watches *d, bool asks)
{
	atom_store_relaxed(&d->asks, asks);
}

/* Returns whether the calling thread has acquired this key in the session, and still holds it. */
bool deadlock_thread_holds(struct paxshm_session *s, const void *key, size_t len);
/* Returns whether the environment names this key as an enclosing lock, and stores the token of the innermost one. */
bool deadlock_is_enclosed(const struct paxshm_session *s, const void *key, size_t len, uint64_t *ret_token);

int deadlock_watch_look(struct wait_watch *watch);

static inline struct deadlock_watch deadlock_watch_for(const struct paxshm_lock_handle *wanted, uint32_t mode,
						       uint64_t deadline_ns)
{
	return (struct deadlock_watch){
		.watch.look = deadlock_watch_look, .wanted = wanted, .mode = mode, .deadline_ns = deadline_ns
	};
}

/* Withdraws the report. If `number` is set, call this before the acquire returns. */
void deadlock_watch_end(const struct deadlock_watch *w);

#endif
