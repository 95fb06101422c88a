/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_wait: acquires a lock that another process of this host owns: waits in the queue of the lock's gate, without
 * the agent.
 *
 * A waiting thread needs a record in shared memory (shm/gate/gate_wait.h). Each session has some. A record whose thread
 * has left the queue may stay in it for a while.
 */
#ifndef PAXSHM_LIB_KEY_LOCAL_WAIT_H
#define PAXSHM_LIB_KEY_LOCAL_WAIT_H

#include "lib/session/wait_limit.h"
#include "shm/layout.h"

struct paxshm_acquire;
struct paxshm_lock_handle;
struct paxshm_session;
struct paxshm_who;

struct local_waits {                         /* a session's records */
	uint8_t used[GATE_RECORDS_EACH];     /* atomic: 1 while a thread may sleep in that record */
	uint64_t left;                       /* atomic: a bit for each unused record that may still be in a queue … */
	uint64_t left_ns[GATE_RECORDS_EACH]; /* … and since when; CLOCK_MONOTONIC_COARSE */
};

#define LOCAL_WAIT_ASK 1 /* only the agent can grant the lock */

/* Acquires the lock for a busy handle, and records the acquisition in it. Returns 0; LOCAL_WAIT_ASK; -EBUSY with
 * *ret_holder; -ENETUNREACH; -ENOTCONN; or as wait_limit_over(). */
int local_wait_acquire(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, struct wait_limit wait_limit,
		       struct paxshm_who *ret_holder);

/* For paxshm_cancel(): wakes all threads that wait in a queue. Async-signal-safe. */
void local_wait_cancel(struct paxshm_session *s);

#endif
