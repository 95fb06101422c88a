/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/key/lock_key.h"

#include <errno.h>

#include "lib/key/agent_grant.h"
#include "lib/key/local_lock.h"
#include "lib/key/local_share.h"
#include "lib/key/timing.h"
#include "lib/session/lease.h"
#include "lib/session/owner.h"

static int ask(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode,
	       struct wait_limit wait_limit, struct ring_completion *ret)
{
	size_t report_len = l->report ? offsetof(struct name_report, address) + l->report->address_len : 0;
	struct ring_request request;

	agent_grant_request(l, how, mode, &request);
	int rc = call_run_long(l->session, &request, l->report, report_len, wait_limit, ret);

	return rc ? rc : agent_grant_result(l, mode, ret);
}

/* Asks the agent for the lock. A grant is valid if the lease is valid after the grant arrived. If the host's
 * incarnation has ended meanwhile, the agent is asked again. */
static int acquire_by_agent(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode,
			    struct wait_limit wait_limit, struct ring_completion *ret)
{
	struct paxshm_session *s = l->session;
	int rc;

	do {
		rc = ask(l, how, mode, wait_limit, ret);
		if (rc)
			return rc;
		session_withhold(s, !l->is_name);
		rc = lease_await(s, ret->incarnation, wait_limit, how->no_quorum == PAXSHM_RETRY);
		session_withhold(s, -!l->is_name);
		if (rc == 0 && !agent_grant_stands(s, ret))
			rc = -ESTALE;
	} while (rc == -ESTALE);
	if (rc)
		call_give_back(s, ret, session_agent_wait_limit(s));
	else
		agent_grant_accept(l, ret);
	return rc;
}

/* Tries to acquire the lock without the agent, for a busy handle. Returns as local_wait_acquire(). */
static int acquire_locally(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode,
			   struct wait_limit wait_limit, struct paxshm_who *ret_holder)
{
	if (l->is_name || l->limit)
		return LOCAL_WAIT_ASK;
	if (mode == PAXSHM_EX)
		return local_wait_acquire(l, how, wait_limit, ret_holder);
	return local_share_join(l) ? 0 : LOCAL_WAIT_ASK;
}

int lock_take_key(struct paxshm_lock_handle *l, const struct paxshm_acquire *how, uint32_t mode, bool by_agent,
		  struct wait_limit wait_limit, struct paxshm_who *ret_holder, uint64_t *ret_stamps)
{
	struct deadlock_watch watch = deadlock_watch_for(l, mode, wait_limit.deadline_ns);

	if (!l->is_name && !(how->flags & PAXSHM_NOWAIT))
		wait_limit.watch = &watch.watch;
	int rc = by_agent ? LOCAL_WAIT_ASK : acquire_locally(l, how, mode, wait_limit, ret_holder);

	if (rc == LOCAL_WAIT_ASK && how->flags & PAXSHM_ASYNC)
		return rc;
	if (rc == LOCAL_WAIT_ASK) {
		struct ring_completion answer = { 0 };

		timing_before_request(l, mode);
		rc = acquire_by_agent(l, how, mode, wait_limit, &answer);
		if (rc == -EBUSY)
			who_from_answer(l->session, &answer, ret_holder);
		if (ret_stamps)
			memcpy(ret_stamps, answer.stamp_ns, sizeof(answer.stamp_ns));
	}
	if (watch.number)
		deadlock_watch_end(&watch);
	if (l->timing.since_ns)
		timing_end(l, rc);
	return rc;
}

void lock_put_key(struct paxshm_lock_handle *l, bool is_undone)
{
	struct paxshm_session *s = l->session;
	struct ring_completion grant = { .gate = l->mode == PAXSHM_EX ? l->gate : 0,
					 .count = l->gate_count,
					 .claim = l->claim };

	if (l->note) {
		call_report_gate(s, local_share_leave(l), (struct wait_limit){ .deadline_ns = NEVER });
	} else if (grant.gate ? session_ended(s) : handle_state(l) == -ESTALE) {
		return;
	} else if (grant.gate && !(is_undone && l->died)) {
		(void)local_lock_end(s, grant.gate, grant.count);
	} else {
		call_give_back(s, &grant, session_agent_wait_limit(s));
	}
}
