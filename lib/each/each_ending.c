/* SPDX-License-Identifier: Apache-2.0 */
/* each_ending: the calls that end the attempt at a piece, and how each ending counts in the run. */
#define _GNU_SOURCE
#include <string.h>

#include "lib/base/print.h"
#include "lib/each/each_worker.h"
#include "lib/strerror.h"

/* Work that has misnamed its output looks exactly like work that needs a marker, so the piece must not fail. Instead
 * the worker reports its first marker, unless the output's name or the command `true` shows that one was meant. */
static void warn_of_marker(const struct paxshm_each *e)
{
	char output[PATH_MAX];

	if (!once_has_made_marker(e->current.once) || e->list.mode == ONCE_ACCEPT)
		return;
	if (strcasestr(each_list_output(&e->list, e->current.piece, output), "done"))
		return;
	if (atom_add_seq_cst(&e->tally->n_markers, 1u) > 0)
		return;
	print_error(
		"paxshm: %s: warning: the work has not created this output, so it is now an empty marker, and others "
		"may follow. If the work should create them, remove the empty outputs, and add --clean\n",
		output);
}

/* The note counts an attempt when it begins, so a killed one needs no change there, and a cancelled one is taken
 * off. */
int paxshm_each_record(paxshm_each *each, uint32_t ending)
{
	each->has_piece = false;
	if (ending == PAXSHM_PIECE_DONE) {
		atom_store_relaxed(&each->tally->failures_in_row, 0u);
		warn_of_marker(each);
		each_notes_remove(&each->notes, each->current.piece);
		return 0;
	}
	if (ending == PAXSHM_PIECE_CANCELLED) {
		int count = each_notes_count(&each->notes, each->current.piece, -1);

		return MIN(count, 0);
	}
	each_worker_count_failure(each);
	if (ending == PAXSHM_PIECE_FAILED)
		return each_notes_give_up(&each->notes, each->current.piece);
	return 0;
}

static bool has_lost_lock(int rc)
{
	return rc == -ESTALE || rc == -ENETUNREACH || rc == -ENOTCONN;
}

/* Takes the result of once_finish() for work that has succeeded, and returns how the attempt has ended. */
static uint32_t ending_after_success(int rc)
{
	if (rc == 0)
		return PAXSHM_PIECE_DONE;
	if (has_lost_lock(rc))
		return PAXSHM_PIECE_KILLED;
	return PAXSHM_PIECE_FAILED;
}

int paxshm_each_done(paxshm_each *each)
{
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (!each->has_piece)
		return -EINVAL;
	rc = once_finish(each->current.once, ONCE_SUCCEEDED);
	int recorded = paxshm_each_record(each, ending_after_success(rc));

	each_worker_free_once(each);
	if (rc == -ENOSPC)
		strerror_set_session_limit(SESSION_LIMIT_DISK);
	return rc < 0 ? rc : recorded;
}

/* A failure without the lock counts as a kill, because the work may have failed only because it had lost the lock. */
int paxshm_each_abandon(paxshm_each *each, uint32_t ending)
{
	bool is_valid = ending >= PAXSHM_PIECE_FAILED && ending <= PAXSHM_PIECE_CANCELLED;
	int rc = each_worker_check(each);

	if (rc < 0)
		return rc;
	if (!each->has_piece || !is_valid)
		return -EINVAL;
	rc = once_finish(each->current.once, ONCE_FAILED);
	if (has_lost_lock(rc) && ending == PAXSHM_PIECE_FAILED)
		ending = PAXSHM_PIECE_KILLED;
	rc = paxshm_each_record(each, ending);
	each_worker_free_once(each);
	return rc;
}
