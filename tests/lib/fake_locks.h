/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_locks: what the fake agent does with requests: gates and claims. See fake_agent.h.
 *
 * Used by: fake_agent.c.
 */
#ifndef PAXSHM_TESTS_LIB_FAKE_LOCKS_H
#define PAXSHM_TESTS_LIB_FAKE_LOCKS_H

#include "tests/lib/fake_agent.h"

/* more: the bytes that belong to the request. */
void fake_act(struct fake *f, uint32_t session, const struct ring_request *r, const void *more);

void fake_complete(struct fake *f, uint32_t session, const struct ring_completion *completion);
void fake_answer(struct fake *f, uint32_t session, uint32_t call, int result);

/* Which records are the session's, and whose process it is. */
void fake_session_show(struct fake *f, uint32_t slot, bool open);

/* Sends SOCKET_LOOK if the session watches for `what`. */
void fake_report(struct fake *f, uint32_t session, uint32_t what);

#endif
