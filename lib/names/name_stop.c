/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_stop: paxshm_stop() terminates the program behind a name. The cluster agrees on the request, and the program's
 * guard carries it out. The name is released when no process of the program is left.
 */
#include "lib/names/name_read.h"

#define FIRST_REPORT_NS NS_PER_S

/* Waits until the holder that was told to stop has released the name. */
static int await_end(struct paxshm_session *s, const void *key, size_t len, struct wait_limit wait_limit)
{
	uint64_t told = 0;
	struct name_seen seen;
	int rc;

	for (;;) {
		rc = name_read(s, key, len, &seen, false);
		if (rc == 0)
			return 0;
		bool stopping = rc < 0 || name_stops(&seen);
		if (!stopping || (rc == 1 && told && seen.value.delegation != told))
			return 0;
		if (rc == 1)
			told = seen.value.delegation;
		rc = rc == 1 ? name_await_change(s, key, len, name_version(&seen.value, &seen.row), wait_limit)
			     : name_nap(s, wait_limit);
		if (rc)
			return rc;
	}
}

/* A holder reports its program a moment after it got the name. Until then the agent does not know whose program it is,
 * and cannot stop it. Waits for that report, but not for a holder that never makes one. *ret_delegation is the present
 * one, or 0 if nothing is published. */
static int await_published(struct paxshm_session *s, const void *key, size_t len, struct wait_limit wait_limit,
			   uint64_t *ret_delegation)
{
	uint64_t until_ns = sys_now_ns() + FIRST_REPORT_NS;
	struct name_seen seen;
	int rc;

	while ((rc = name_read(s, key, len, &seen, false)) == 1 && seen.value.delegation && !seen.row.state &&
	       sys_now_ns() < until_ns) {
		int over = name_nap(s, wait_limit);

		if (over)
			return over;
	}
	*ret_delegation = rc == 1 && seen.row.state ? seen.value.delegation : 0;
	return 0;
}

/* Sends the stop request. If the name passes to the next waiter while the request is under way, the request is repeated
 * for the new holder. */
static int request_stop(struct paxshm_session *s, const void *key, size_t len, uint32_t flags,
			struct wait_limit wait_limit)
{
	struct ring_request request = { .op = REQUEST_STOP, .key_len = (uint8_t)len, .options = flags };
	struct ring_completion answer;
	uint64_t asked, present;
	int rc = await_published(s, key, len, wait_limit, &present);

	memcpy(request.key, key, len);
	while (rc == 0) {
		asked = present;
		rc = call_run(s, &request, wait_limit, &answer);
		if (rc)
			return rc;
		if (answer.result != -ESRCH)
			return answer.result > 0 ? -EPROTO : answer.result;
		rc = await_published(s, key, len, wait_limit, &present);
		if (rc == 0 && (!present || present == asked))
			rc = -ESRCH;
	}
	return rc;
}

int paxshm_stop(paxshm_session *s, const void *key, size_t len, uint32_t flags, uint64_t deadline_ns)
{
	bool interrupted = false;
	int rc = session_check_key(s, key, len);

	if (rc == 0 && flags & ~PAXSHM_STOP_NEXT)
		rc = -EINVAL;
	if (rc == 0 && s->look_only)
		rc = -EACCES;
	/* The tables must be current, because the agent reads the program's user from them, and another host may have
	 * just started the program. */
	if (rc == 0)
		rc = name_catch_up(s, key, len);
	if (rc)
		return rc;
	struct wait_limit wait_limit = session_wait_limit(s, deadline_ns ? deadline_ns : NEVER, &interrupted);
	rc = request_stop(s, key, len, flags, wait_limit);
	return rc ? rc : await_end(s, key, len, wait_limit);
}

static_assert(PAXSHM_STOP_NEXT == STOP_NEXT, "the request has the caller's flags");
