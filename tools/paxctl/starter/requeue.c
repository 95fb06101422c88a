/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/requeue.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define POLL_US 1000u

static bool is_queued(const struct requeue *q)
{
	int n = paxshm_name_waiters(q->s, q->key, strlen(q->key), NULL, 0);
	struct paxshm_waiter *waiters = n > 0 ? calloc((size_t)n, sizeof(*waiters)) : NULL;
	bool found = false;

	if (!waiters)
		return false;
	waiters->size = sizeof(*waiters);
	(void)!paxshm_name_waiters(q->s, q->key, strlen(q->key), waiters, (size_t)n);
	for (int i = 0; i < n; i++)
		found |= waiters[i].who.host_id == q->host_id && waiters[i].who.session == q->session;
	free(waiters);
	return found;
}

static bool is_stopped_for_all(paxshm_session *s)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	while (paxshm_next_event(s, &event) == 1)
		if (event.kind == PAXSHM_EVENT_WANTED && !(event.grant.flags & PAXSHM_STOP_NEXT))
			return true;
	return false;
}

/* This thread releases the old handle once the new one is in the wait queue. No `paxctl stop` is missed: if it comes
 * later, the agent refuses the queued waiter; if it came earlier, the old handle has an event for it, and the thread
 * cancels the acquire. */
static void *release_when_queued(void *context)
{
	struct requeue *q = context;

	while (!atomic_load(&q->wait_ended) && !is_queued(q))
		usleep(POLL_US);
	q->stopped = is_stopped_for_all(q->s);
	while (q->stopped && !atomic_load(&q->wait_ended)) {
		paxshm_cancel(q->s);
		usleep(POLL_US);
	}
	(void)!paxshm_lock_release(q->old);
	return NULL;
}

bool requeue_begin(struct requeue *q, paxshm_session *s, paxshm_lock_handle **name, const char *key)
{
	struct paxshm_status st = PAXSHM_INIT(st);
	paxshm_lock_handle *next;

	if (paxshm_status(s, 0, &st) < 0 || paxshm_name_ref(s, key, strlen(key), &next) < 0)
		return false;
	*q = (struct requeue){ .s = s, .old = *name, .key = key, .host_id = st.host_id, .session = st.session };
	if (pthread_create(&q->thread, NULL, release_when_queued, q) != 0) {
		paxshm_lock_unref(next);
		q->old = NULL;
		return false;
	}
	*name = next;
	return true;
}

int requeue_end(struct requeue *q, int rc)
{
	if (!q->old)
		return rc;
	atomic_store(&q->wait_ended, true);
	pthread_join(q->thread, NULL);
	paxshm_lock_unref(q->old);
	q->old = NULL;
	return q->stopped ? -ESHUTDOWN : rc;
}
