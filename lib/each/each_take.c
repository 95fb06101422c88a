/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_take.h"

#include "lib/base/clock.h"
#include "lib/each/each_wait.h"

#define QUICK_NS (50 * NS_PER_MS)

static int must_stop(const struct paxshm_each *e, struct wait_limit limit)
{
	int rc = atom_load_relaxed(&e->tally->stop);

	if (rc < 0)
		return rc;
	return wait_limit_over(limit);
}

/* Returns as each_piece_try(). */
static int try_piece(struct paxshm_each *e, uint32_t piece)
{
	int result = each_piece_try(&e->current, &e->notes, e->team.s, piece);

	if (result == TRY_REFUSED)
		each_worker_count_failure(e);
	return result;
}

/* A step of the cursor costs a sync in a pool, so quick pieces are taken in batches. Each gets its note at once, which
 * lets idle workers take it if an earlier one turns out to be slow. */
static int reserve_batch(struct paxshm_each *e)
{
	bool was_quick = sys_now_ns() - e->begun_ns < QUICK_NS;
	uint32_t size = was_quick ? BATCH_MAX : 1;
	uint32_t first;
	int rc = each_team_advance(&e->team, e->plan.id, size, &first);

	e->batch.n = e->batch.n_taken = 0;
	if (rc < 0 || first == UINT32_MAX)
		return rc;
	for (uint32_t position = first; position < e->plan.n_undone && e->batch.n < size; position++)
		e->batch.pieces[e->batch.n++] = each_plan_piece(&e->plan, position);
	for (uint32_t i = 1; rc >= 0 && i < e->batch.n; i++)
		rc = each_notes_count(&e->notes, e->batch.pieces[i], 0);
	atom_store_relaxed(&e->tally->n_begun, e->list.n_pieces - e->plan.n_undone + MIN(first + 1, e->plan.n_undone));
	return MIN(rc, 0);
}

int each_take_from_cursor(struct paxshm_each *e)
{
	int rc = 0;

	if (e->batch.n_taken >= e->batch.n)
		rc = reserve_batch(e);
	if (rc < 0)
		return rc;
	e->has_positions = e->batch.n > 0;
	if (!e->has_positions)
		return STEP_GOES_ON;
	rc = try_piece(e, e->batch.pieces[e->batch.n_taken++]);
	if (rc < 0)
		return rc;
	return rc == TRY_BEGUN ? STEP_HAS_PIECE : STEP_GOES_ON;
}

/* Returns as each_piece_try(). A piece whose holder is known costs no file operation. */
static int try_unless_held(struct paxshm_each *e, uint32_t piece, struct wait_limit limit)
{
	int rc = must_stop(e, limit);

	if (rc < 0)
		return rc;
	if (each_piece_has_holder(&e->list, e->team.s, piece))
		return TRY_BUSY;
	return try_piece(e, piece);
}

int each_take_from_notes(struct paxshm_each *e, struct wait_limit limit)
{
	int overall = TRY_DONE;
	bool waits_for_ever = limit.deadline_ns == NEVER;

	limit.deadline_ns = NEVER; /* Otherwise a short deadline would never let it reach the last pieces. */
	for (size_t i = 0; i < e->notes.n_listed; i++) {
		uint32_t piece = e->notes.listed[i].piece;
		bool is_seen = i > 0 && e->notes.listed[i - 1].piece == piece;

		if (is_seen || each_notes_history(&e->notes, piece).is_given_up)
			continue;
		int result = try_unless_held(e, piece, limit);

		if (result < 0 || result == TRY_BEGUN)
			return result;
		if (result != TRY_BUSY)
			continue;
		if (waits_for_ever && each_wait_refuse_own_lock(&e->list, e->team.s, piece) < 0)
			return -EDEADLK;
		if (overall != TRY_BUSY) /* This costs file operations, so only the first busy piece gets it. */
			each_wait_explain(&e->notes, e->team.s, e->plan.id, piece, sys_now_ns() - e->queued_ns);
		overall = TRY_BUSY;
	}
	return overall;
}
