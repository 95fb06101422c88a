/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_end: what happens when a session closes, or when its processes have died: its requests and gates are cleaned
 * up, some per turn, then its slot is free.
 */
#include "tools/paxshmd/agent/internal.h"

#include <errno.h>

#define DROPPED_A_TURN 64u

void session_end(struct agent *a, uint32_t slot, uint32_t closing_call)
{
	struct session_record *s = &a->state.sessions[slot];

	ASSERT(s->state == SESSION_OPEN || s->state == SESSION_BANNED);
	message_session_ends(a, slot);
	CHANGE(s->state, SESSION_ENDING);
	CHANGE(s->closing_call, closing_call);
	a->session_ends.ending++;
	idle_drain(a); /* start now, because this host may be killed before the clean-up ends */
}

static void drop_request(struct agent *a, uint32_t i, bool died)
{
	uint32_t lock = a->state.requests[i].lock;
	bool shared = a->state.requests[i].state == REQUEST_SHARING;

	if (shared && died)
		name_holder_died(a, lock);
	if (shared)
		permit_holder_leaves(a, i);
	request_unlink(a, i);
	request_free(a, i);
	settle_or_queue(a, lock);
	agent_commit(a);
}

/* The next session of the slot must inherit no request and no gate. */
static void free_slot(struct agent *a, uint32_t slot)
{
	ASSERT(!a->state.sessions[slot].requests);
	ASSERT(a->state.sessions[slot].sweep_at == SWEEP_DONE);
	cleanup_assign_records(a, slot, false);
	CHANGE(a->state.header->sessions_used, a->state.header->sessions_used - 1);
	CHANGE(a->state.sessions[slot].state, SESSION_FREE);
	agent_commit(a);
	session_close_rings(a, slot, ESHUTDOWN);
	session_map_rings(a, slot, NULL);
	a->session_ends.ending--;
	a->tables->sessions = a->state.header->sessions_used;
	agent_act(a, ACTION_CLOSED)->slot = slot;
}

/* Cleans up at most `room` requests; returns how many more this turn has room for. */
static unsigned clean_up(struct agent *a, uint32_t slot, unsigned room)
{
	struct session_record *s = &a->state.sessions[slot];
	bool died = s->closing_call == CALL_NONE || session_role_flags(a->sessions.roles, slot) & SESSION_HAS_DIED;

	for (; s->requests && room; room--)
		drop_request(a, s->requests, died);
	if (s->requests || !room)
		return 0;
	if (s->sweep_at != SWEEP_DONE) {
		if (!cleanup_session(a, slot, died))
			return 0;
		a->session_ends.wake_chosen = true;
		idle_drain(a);
	}
	if (s->closing_call != CALL_NONE && idle_is_draining(a)) {
		a->session_ends.parked++;
		return room;
	}
	if (s->closing_call != CALL_NONE) {
		session_answer(a, slot, s->closing_call, 0);
		CHANGE(s->closing_call, CALL_NONE);
		agent_commit(a);
	}
	cleanup_reclaim_records(a, slot);
	free_slot(a, slot);
	return room;
}

void session_ends_tick(struct agent *a)
{
	struct session_ends *ends = &a->session_ends;
	uint32_t n = MAX(a->sessions.high, 1u), looked = 0;

	ends->parked = 0;
	/* Each turn continues after the last session of the previous turn, so that no session keeps the others
	 * waiting. */
	for (unsigned room = DROPPED_A_TURN; session_ends_due(a) && room && looked < n; looked++) {
		uint32_t slot = 1 + (ends->from + looked) % n;

		if (a->state.sessions[slot].state == SESSION_ENDING)
			room = clean_up(a, slot, room);
	}
	ends->from = (ends->from + looked) % n;
	if (ends->wake_chosen)
		gates_wake_chosen(a);
	ends->wake_chosen = false;
}

bool session_ends_due(const struct agent *a)
{
	return a->session_ends.ending > (idle_is_draining(a) ? a->session_ends.parked : 0);
}
