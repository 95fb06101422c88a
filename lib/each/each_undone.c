/* SPDX-License-Identifier: Apache-2.0 */
/* each_undone: the calls that tell which pieces are not done, and in which state they are. */
#include "lib/each/each_survey.h"
#include "lib/each/each_worker.h"
#include "lib/session/session.h"

/* This replaces the worker's plan with a private one, so a later paxshm_each_next() fetches the team's again. */
int paxshm_each_look(paxshm_each *each)
{
	bool interrupted = false;
	struct wait_limit limit = { .deadline_ns = NEVER };
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (each->has_piece)
		return -EBUSY;
	if (each->s)
		limit = session_wait_limit(each->s, NEVER, &interrupted);
	each->has_positions = each->has_verdict = false;
	if (each->list.n_pieces)
		rc = each_notes_list_all_users(&each->notes);
	if (rc >= 0)
		rc = each_survey(&each->plan, &each->notes, SURVEY_ALL, limit);
	if (rc < 0)
		return rc;
	each_plan_seal(&each->plan, 0);
	each->has_verdict = each->probes_locks = true;
	return (int)each->plan.n_undone;
}

/* Returns the state of a piece that is not done, or an error. If a note says that the piece may be running, its lock
 * decides. Without a session, or without the permission to take that lock, it counts as running. */
static int find_state(struct paxshm_each *e, uint32_t piece)
{
	struct each_history history = each_notes_history(&e->notes, piece);

	if (e->probes_locks && history.may_be_running) {
		int rc = e->s ? each_piece_is_locked(&e->list, e->s, piece) : 1;

		if (wait_limit_ended(rc) || rc == -ENOTCONN || rc == -ENETUNREACH)
			return rc;
		if (rc != 0)
			return PAXSHM_PIECE_RUNNING;
	}
	return history.has_failed ? PAXSHM_PIECE_FAILED : PAXSHM_PIECE_MISSING;
}

int paxshm_each_next_undone(paxshm_each *each, uint32_t *cursor, struct paxshm_piece *ret_piece)
{
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (!each->has_verdict || !cursor || !ret_piece || ret_piece->size < sizeof(*ret_piece))
		return -EINVAL;
	while (*cursor < each->plan.n_pieces && each->plan.marks[*cursor] == PLAN_DONE)
		++*cursor;
	if (*cursor >= each->plan.n_pieces)
		return 0;
	int state = find_state(each, *cursor);

	if (state < 0)
		return state;
	each_worker_describe(each, (*cursor)++, (uint32_t)state, ret_piece);
	return 1;
}
