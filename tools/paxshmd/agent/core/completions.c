/* SPDX-License-Identifier: Apache-2.0 */
/*
 * completions: the answers to programs, and the commit that makes them visible.
 *
 * The agent state changes in transactions. If the agent is killed before it commits one, its successor rolls the whole
 * transaction back. So no program may see an answer before the commit.
 */
#include "tools/paxshmd/agent/internal.h"

void session_map_rings(struct agent *a, uint32_t slot, struct session_rings *rings)
{
	a->completions.rings[slot] = rings;
	a->completions.highest_slot = MAX(a->completions.highest_slot, slot);
}

void session_close_rings(struct agent *a, uint32_t slot, int error)
{
	if (a->completions.rings[slot])
		atom_store_release(&a->completions.rings[slot]->closed, error);
}

void session_complete(struct agent *a, uint32_t slot, const struct ring_completion *completion)
{
	struct session_record *s = &a->state.sessions[slot];

	if (s->state != SESSION_OPEN && s->state != SESSION_ENDING)
		return;
	if (a->completions.rings[slot])
		ring_put(a->completions.rings[slot], s->tail, completion);
	CHANGE(s->tail, s->tail + 1);
	ASSERT(a->completions.count < a->completions.max);
	a->completions.list[a->completions.count].slot = slot;
	a->completions.list[a->completions.count++].call = completion->call;
}

void session_answer(struct agent *a, uint32_t slot, uint32_t call, int result)
{
	struct ring_completion completion = { .call = call,
					      .result = result,
					      .incarnation = a->state.header->incarnation };

	if (call != CALL_NONE)
		session_complete(a, slot, &completion);
}

void session_ring(struct agent *a, uint32_t slot, uint32_t call)
{
	if (!a->completions.rings[slot] || !ring_bell(a->completions.rings[slot], call))
		return;
	struct agent_action *wake = agent_act(a, ACTION_WAKE);

	wake->slot = slot;
	wake->call = call;
}

void session_report(struct agent *a, uint32_t slot, uint32_t what)
{
	struct session_rings *rings = a->completions.rings[slot];
	struct agent_action *look = rings && ring_take_watch(rings, what) ? agent_act(a, ACTION_LOOK) : NULL;

	if (look)
		look->slot = slot;
}

void session_publish(struct agent *a)
{
	ASSERT(a->undo.log->used == 0); /* all is committed, so a successor cannot roll back what a program has seen */
	for (unsigned i = 0; i < a->completions.count; i++) {
		uint32_t slot = a->completions.list[i].slot;

		if (a->completions.rings[slot])
			ring_publish_tail(a->completions.rings[slot], a->state.sessions[slot].tail);
		session_ring(a, slot, a->completions.list[i].call);
		session_report(a, slot, RING_WATCH_ANSWERS);
	}
	a->completions.count = 0;
}

void agent_commit_silently(struct agent *a)
{
	undo_commit(&a->undo);
	a->transactions++;
}

void agent_commit(struct agent *a)
{
	agent_commit_silently(a);
	session_publish(a);
}
