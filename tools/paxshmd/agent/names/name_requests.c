/* SPDX-License-Identifier: Apache-2.0 */
/* name_requests: requests of programs about names. Acquiring a name is not among them: sessions.c handles it like a
 * lock. */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

static const char *check_report(const struct name_report *r, size_t len)
{
	if (r->state < NAME_STARTING || r->state > NAME_WAITING)
		return "publish: invalid state";
	if (r->address_len > ADDRESS_MAX || offsetof(struct name_report, address) + r->address_len > len)
		return "publish: the address is too long";
	if (r->address_len && r->state != NAME_READY)
		return "publish: an address for a program that is not ready";
	return NULL;
}

/* Returns whether the request fails now because there is no quorum. Its program has asked for an error instead of a
 * wait. */
static bool gives_up(const struct agent *a, const struct ring_request *r)
{
	return a->quorum.none && r->flags & REQUEST_RETURN;
}

/* Returns whether there will be no room for a command until the quorum returns. */
static bool is_cut_off(const struct agent *a)
{
	return a->quorum.none && agent_registered(a) && !commands_room(a);
}

/* A request that waits for room blocks all later requests in its ring, including those for locks. So it waits only
 * while there is a quorum, when room will come soon. */
bool name_request_needs_room(const struct agent *a, const struct ring_request *r)
{
	return (r->op == REQUEST_STOP || r->op == REQUEST_REPORT) && agent_registered(a) && !commands_room(a) &&
	       !a->quorum.none;
}

const char *name_request_take_report(const struct agent *a, uint32_t slot, const struct ring_request *r,
				     union long_report *ret)
{
	if (ring_peek_bytes(a->completions.rings[slot], a->state.sessions[slot].head, r->more, ret))
		return "publish: the data is missing";
	return check_report(&ret->report, r->more * sizeof(*r));
}

const char *name_request_report(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	union long_report bytes;
	const char *wrong = name_request_take_report(a, slot, r, &bytes);
	int rc;

	if (wrong)
		return wrong;
	rc = gives_up(a, r) || is_cut_off(a) ? -ENETUNREACH : name_report(a, slot, r, &bytes.report);
	if (rc)
		session_answer(a, slot, r->call, rc);
	return NULL;
}

void name_request_watch(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	uint32_t i = gives_up(a, r) ? 0 : request_new(a, slot, r);

	if (!i) {
		session_answer(a, slot, r->call, gives_up(a, r) ? -ENETUNREACH : -ENOSPC);
		return;
	}
	request_watch(a, i, REQUEST_WATCHING, r->version);
	settle_or_queue(a, a->state.requests[i].lock);
}

void name_request_stop(struct agent *a, uint32_t slot, const struct ring_request *r)
{
	int rc = gives_up(a, r) || is_cut_off(a) || !agent_registered(a) ? -ENETUNREACH : name_stop(a, slot, r);

	if (rc)
		session_answer(a, slot, r->call, rc);
}
