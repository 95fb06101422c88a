/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_turn.h"

#include "lib/base/print.h"
#include "lib/each/each_survey.h"
#include "lib/each/each_take.h"
#include "shm/sys.h"

static void adopt_plan(struct paxshm_each *e)
{
	e->has_positions = e->plan.n_undone > 0;
	e->batch = (struct batch){};
	atom_store_relaxed(&e->tally->n_begun, e->list.n_pieces - e->plan.n_undone);
}

static void remove_notes_of_done_pieces(const struct paxshm_each *e)
{
	for (size_t i = 0; i < e->notes.n_listed; i++) {
		uint32_t piece = e->notes.listed[i].piece;

		if (e->plan.marks[piece] == PLAN_DONE && (i == 0 || e->notes.listed[i - 1].piece != piece))
			each_notes_remove(&e->notes, piece);
	}
}

/* An output that vanishes whenever it was made would keep the run going for ever. Such a piece has no note. */
static int give_up_vanishing_pieces(struct paxshm_each *e)
{
	for (uint32_t piece = 0; piece < e->plan.n_pieces; piece++) {
		if (e->plan.marks[piece] != PLAN_UNTRIED)
			continue;
		print_error("paxshm: %s: this output keeps vanishing, or its input keeps changing\n",
			    each_list_output(&e->list, piece, e->output));
		int rc = each_notes_give_up(&e->notes, piece);

		if (rc < 0)
			return rc;
	}
	return each_notes_list(&e->notes);
}

/* Stops the command `true` if a piece has partial output. That shows that the outputs are real results, so the missing
 * ones must not be replaced with empty markers. */
static int refuse_markers_among_results(struct paxshm_each *e)
{
	if (e->list.mode != ONCE_ACCEPT || each_list_only_restamps(&e->list))
		return 0;
	for (uint32_t piece = 0; piece < e->plan.n_pieces; piece++)
		if (e->plan.marks[piece] != PLAN_DONE && each_piece_tell_if_partial(&e->list, e->team.s, piece))
			return EACH_HAS_PARTIAL;
	return 0;
}

/* Returns whether the plan's survey began after this worker did. The user may have removed outputs before that. */
static bool is_fresh(const struct paxshm_each *e, struct each_team_plan shared)
{
	return shared.token >= e->team.arrival;
}

/* A check trusts what a fresh plan has found done, if the output is still there and has no record beside it. With
 * stamps it does not, because a piece may have changed the input of another. */
static enum each_survey_kind choose_survey(const struct paxshm_each *e, struct each_team_plan old, uint16_t n_checks)
{
	if (n_checks == 0)
		return SURVEY_ALL;
	if (is_fresh(e, old) && !each_list_has_stamps(&e->list))
		return SURVEY_CHECKS_CHANGES;
	return SURVEY_CHECKS_ALL;
}

/* Surveys the outputs, and makes the result this worker's plan, with a new id. */
static int survey(struct paxshm_each *e, enum each_survey_kind kind, struct wait_limit limit)
{
	uint64_t id = 0;
	int rc = each_notes_list(&e->notes);

	if (rc >= 0)
		rc = sys_random(&id, sizeof(id));
	if (rc >= 0)
		rc = each_survey(&e->plan, &e->notes, kind, limit);
	if (rc >= 0)
		rc = refuse_markers_among_results(e);
	if (rc < 0)
		return rc;
	each_plan_seal(&e->plan, id | 1);
	remove_notes_of_done_pieces(e);
	return 0;
}

/* Returns whether this run has given up all pieces of the plan that are not done. */
static bool leaves_nothing(const struct paxshm_each *e)
{
	for (uint32_t piece = 0; e->plan.n_undone && piece < e->plan.n_pieces; piece++)
		if (e->plan.marks[piece] != PLAN_DONE && !each_notes_history(&e->notes, piece).is_given_up)
			return false;
	return true;
}

/* Replaces *shared with the result of a new survey. A plan that keeps marks of the old one is only as fresh as that. */
static int make_plan(struct paxshm_each *e, struct each_team_plan *shared, uint16_t n_checks, struct wait_limit limit)
{
	struct each_team_plan old = *shared;
	enum each_survey_kind kind = choose_survey(e, old, n_checks);
	uint64_t token = kind == SURVEY_CHECKS_CHANGES ? old.token : e->team.token;

	e->has_positions = false;
	int rc = survey(e, kind, limit);

	if (rc == 0 && n_checks >= EACH_ATTEMPTS)
		rc = give_up_vanishing_pieces(e);
	if (rc < 0)
		return rc;
	*shared = (struct each_team_plan){ e->plan.id, token, e->plan.n_undone, n_checks, leaves_nothing(e) };
	rc = each_plan_write(&e->plan, &e->notes);
	if (rc == 0)
		rc = each_team_publish(&e->team, *shared, old);
	if (rc < 0)
		return rc;
	adopt_plan(e);
	return 0;
}

/* Gets the team's plan, and lists the notes. Returns 1 if that plan is new to this worker, 0, or an error. */
static int get_plan(struct paxshm_each *e, struct each_team_plan *ret_shared, struct wait_limit limit)
{
	int rc = each_team_read_plan(&e->team, ret_shared);

	if (rc < 0)
		return rc;
	if (ret_shared->id && ret_shared->id == e->plan.id)
		return each_notes_list(&e->notes);
	if (ret_shared->id && each_plan_read(&e->plan, &e->notes, ret_shared->id, ret_shared->n_undone)) {
		adopt_plan(e);
		rc = each_notes_list(&e->notes);
	} else {
		rc = make_plan(e, ret_shared, 0, limit);
	}
	return rc < 0 ? rc : 1;
}

/* Returns whether this worker may end by the plan. A plan whose pieces have failed since its survey needs a check,
 * because inputs and outputs may have changed while they ran. */
static bool is_final(const struct paxshm_each *e, struct each_team_plan shared)
{
	return is_fresh(e, shared) && shared.is_ending && leaves_nothing(e);
}

/* The worker keeps the turn while it pauses, so that only one idle worker watches at a time. */
int each_turn_use(struct paxshm_each *e, bool only_plans, struct wait_limit limit)
{
	struct each_team_plan shared;
	int rc = get_plan(e, &shared, limit);

	if (rc < 0)
		return rc;
	if (is_final(e, shared))
		return each_worker_conclude(e);
	bool is_new_plan = rc == 1;

	if (is_new_plan || only_plans)
		return STEP_GOES_ON;
	int tried = each_take_from_notes(e, limit);

	if (tried < 0)
		return tried;
	if (tried == TRY_BEGUN)
		return STEP_HAS_PIECE;
	if (tried == TRY_BUSY && e->list.options.flags & PAXSHM_EACH_LEAVE && !each_team_stays(&e->team))
		return STEP_ENDS;
	if (tried == TRY_DONE) { /* No piece seems to be left, which a new survey must confirm. */
		uint16_t n_checks = is_fresh(e, shared) ? (uint16_t)(shared.n_checks + 1) : 1;

		rc = make_plan(e, &shared, n_checks, limit);
		if (rc < 0)
			return rc;
	}
	if (is_final(e, shared))
		return each_worker_conclude(e);
	return each_worker_pause(e, limit);
}
