/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers that begin asynchronous acquires and read their events as a program does. They work with any agent. */
#ifndef PAXSHM_TESTS_LIB_ASYNC_EVENTS_H
#define PAXSHM_TESTS_LIB_ASYNC_EVENTS_H

#include <criterion/criterion.h>
#include <errno.h>
#include <poll.h>
#include <string.h>

#include "lib/paxshm.h"

static inline paxshm_lock_handle *handle_of(paxshm_session *s, const char *key)
{
	paxshm_lock_handle *l = NULL;

	cr_assert_eq(paxshm_lock_ref(s, key, strlen(key), &l), 0);
	return l;
}

/* The caller need not set `how.size`. */
static inline int acquire_async(paxshm_lock_handle *l, struct paxshm_acquire how)
{
	how.size = sizeof(how);
	how.flags |= PAXSHM_ASYNC;
	return paxshm_lock_acquire(l, &how, NULL);
}

static inline paxshm_lock_handle *begin_with(paxshm_session *s, const char *key, struct paxshm_acquire how)
{
	paxshm_lock_handle *l = handle_of(s, key);
	int rc = acquire_async(l, how);

	cr_assert_eq(rc, -EINPROGRESS, "%s: %s", key, paxshm_strerror(rc));
	return l;
}

static inline paxshm_lock_handle *begin(paxshm_session *s, const char *key)
{
	return begin_with(s, key, (struct paxshm_acquire){ 0 });
}

static inline bool is_readable(paxshm_session *s, int timeout_ms)
{
	return poll(&(struct pollfd){ .fd = paxshm_fd(s), .events = POLLIN }, 1, timeout_ms) == 1;
}

/* Returns the next event of any kind. The session's descriptor must become readable for it. */
static inline struct paxshm_event next_event(paxshm_session *s)
{
	struct paxshm_event event = PAXSHM_INIT(event);
	int rc;

	do
		cr_assert(is_readable(s, 30000));
	while ((rc = paxshm_next_event(s, &event)) == 0);
	cr_assert_eq(rc, 1, "%s", paxshm_strerror(rc));
	return event;
}

/* Returns the next event that grants or refuses an acquire, and skips all others. */
static inline struct paxshm_event next_outcome(paxshm_session *s)
{
	for (;;) {
		struct paxshm_event event = next_event(s);

		if (event.kind == PAXSHM_EVENT_GRANTED || event.kind == PAXSHM_EVENT_REFUSED)
			return event;
	}
}

/* Expects the acquire of `l` to end with `rc`, the result that a blocking acquire would have returned. */
static inline struct paxshm_grant expect_outcome(paxshm_session *s, const paxshm_lock_handle *l, int rc)
{
	struct paxshm_event event = next_outcome(s);
	int got = event.kind == PAXSHM_EVENT_GRANTED ? 0 : -(int)event.grant.flags;

	cr_assert_eq(event.lock, l);
	cr_assert_eq(got, rc, "%s", paxshm_strerror(got));
	return event.grant;
}

static inline void expect_no_event(paxshm_session *s)
{
	struct paxshm_event event = PAXSHM_INIT(event);

	cr_assert_eq(paxshm_next_event(s, &event), 0, "kind %u", event.kind);
}

#endif
