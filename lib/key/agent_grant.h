/* SPDX-License-Identifier: Apache-2.0 */
/*
 * agent_grant: builds the request for a lock and interprets the agent's answer (a cold acquire). The caller has made
 * the handle busy.
 *
 * Used by: lock.c, which waits for the answer, and async.c, which does not.
 */
#ifndef PAXSHM_LIB_KEY_AGENT_GRANT_H
#define PAXSHM_LIB_KEY_AGENT_GRANT_H

#include "lib/key/handle.h"

/* Returns whether a grant in this mode is held at a gate. Shared locks, permits and names that the agent grants have no
 * gate, and are released through the agent. */
static inline bool agent_grant_at_gate(const struct paxshm_lock_handle *l, uint32_t mode)
{
	return mode == PAXSHM_EX && !l->is_name;
}

void agent_grant_request(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode,
			 struct ring_request *ret);

/* Returns 0 if the answer is a grant, the agent's error if it is a refusal, or -EPROTO if it is malformed. */
int agent_grant_result(const struct paxshm_lock_handle *l, uint32_t mode, const struct ring_completion *answer);

/* Whether the session still has the gate of a grant. Call it after the check of the lease. */
bool agent_grant_stands(const struct paxshm_session *s, const struct ring_completion *grant);

/* Notes a valid grant in the handle. */
void agent_grant_accept(struct paxshm_lock_handle *l, const struct ring_completion *grant);

/* For PAXSHM_FAIL: calls the session's fatal handler. The caller does not hold the mutex. */
void agent_grant_fail(const struct paxshm_lock_handle *l);

#endif
