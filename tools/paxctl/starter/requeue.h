/* SPDX-License-Identifier: Apache-2.0 */
/*
 * requeue: after `paxctl stop --next`, a guard with --restart enters the wait queue of its name before it releases the
 * name. So it is a holder or a waiter at every instant, and a `paxctl stop` that follows cannot miss it.
 *
 * An acquire blocks. While the caller waits with a second handle, a thread releases the first one.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_REQUEUE_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_REQUEUE_H

#include <pthread.h>
#include <stdatomic.h>

#include "lib/paxshm.h"

struct requeue {
	paxshm_session *s;
	paxshm_lock_handle *old; /* NULL: no thread runs */
	const char *key;
	uint32_t host_id, session; /* of `s`, as the list of waiters shows it */
	pthread_t thread;
	atomic_bool wait_ended;
	bool stopped;
};

/* Replaces *name, which is held, by a new handle that the caller acquires next. The caller has all signals blocked.
 * Returns false, with nothing changed, if resources are short. */
bool requeue_begin(struct requeue *q, paxshm_session *s, paxshm_lock_handle **name, const char *key);

/* Takes the result of that acquire and returns it, or -ESHUTDOWN if a stop without --next came meanwhile. It releases
 * and frees the old handle. Without a preceding requeue_begin() it only returns `rc`. */
int requeue_end(struct requeue *q, int rc);

#endif
