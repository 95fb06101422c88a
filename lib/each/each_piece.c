/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/each/each_piece.h"

#include <unistd.h>

#include "lib/base/print.h"
#include "lib/file/file_key.h"
#include "lib/locks/lock.h"
#include "lib/private.h"
#include "lib/session/silent_host.h"

/* ---- the lock ---- */

/* Returns whether a job that is suspended or cut off has the lock. A query of that job would go unanswered for a
 * second, and so delay every piece that an idle worker takes over. */
static bool is_kept_by_silent_host(paxshm_session *s, const char *key, size_t len)
{
	struct paxshm_lock_info info = PAXSHM_INIT(info);

	if (paxshm_look(s, key, len, &info) < 0 || info.mode != PAXSHM_EX)
		return false;
	return silence_lasts(silent_host_state(s, info.owner.host_id));
}

/* Any other silent host reports its holder without a pid. That holder does not count, because only an acquire finds out
 * whether the host still has its locks. */
bool each_piece_has_holder(struct each_list *list, paxshm_session *s, uint32_t piece)
{
	char path[PATH_MAX], key[FILE_KEY_BYTES];
	struct paxshm_who holder = PAXSHM_INIT(holder);
	size_t len = (size_t)file_key_make(each_list_path(list, piece, path), key);

	if (is_kept_by_silent_host(s, key, len))
		return true;
	return paxshm_holder(s, key, len, 0, &holder) == 0 && holder.pid;
}

int each_piece_is_locked(struct each_list *list, paxshm_session *s, uint32_t piece)
{
	struct paxshm_acquire look = { .size = sizeof(look),
				       .flags = PAXSHM_NOWAIT | ACQUIRE_ONLY_LOOKS,
				       .mode = PAXSHM_PR,
				       .no_quorum = PAXSHM_RETURN };
	char path[PATH_MAX], key[FILE_KEY_BYTES];
	paxshm_lock_handle *l;

	if (each_piece_has_holder(list, s, piece))
		return 1;
	int len = paxshm_file_key(each_list_path(list, piece, path), key);

	if (len < 0)
		return len;
	int rc = paxshm_lock_ref(s, key, (size_t)len, &l);

	if (rc < 0)
		return rc;
	rc = paxshm_lock_acquire(l, &look, nullptr);
	if (rc == 0)
		(void)lock_undo(l);
	paxshm_lock_unref(l);
	return rc == -EBUSY ? 1 : rc;
}

/* ---- errors ---- */

static bool is_passing(int rc)
{
	return rc == -EBUSY || rc == -ENETUNREACH || rc == -ESTALE || rc == -EAGAIN;
}

/* Returns whether an error concerns only this piece. Others, such as a full disk, would hit every piece, so they stop
 * the worker instead. */
static bool is_fault_of_piece(const paxshm_once *once, int rc)
{
	switch (-rc) {
	case EISDIR:
	case ENOTEMPTY:
	case ENOTDIR:
	case ENOENT:
	case EEXIST:
	case EACCES:
	case EPERM:
	case ELOOP:
	case ENAMETOOLONG:
	case EINVAL: return true;
	default: return once && paxshm_once_bad_input(once) && rc != -ENOMEM;
	}
}

static void explain_refusal(const struct each_piece *p, struct each_list *list, int rc)
{
	const char *input = p->once ? paxshm_once_bad_input(p->once) : nullptr;
	char output[PATH_MAX];

	each_list_output(list, p->piece, output);
	if (input)
		print_error("paxshm: %s: %s, so %s was not made\n", input, once_input_problem(rc), output);
	else if (rc == -EISDIR)
		print_error("paxshm: %s: this directory was emptied, or was not made by paxshm, so its piece was not "
			    "begun: %s\n",
			    output, ONCE_MARKER_ADVICE);
	else if (rc != -ENOTEMPTY) /* `once` has explained that. */
		print_error("paxshm: %s: this output cannot be made: %s\n", output, strerror(-rc));
}

/* Takes an error of `once`, and returns as each_piece_try(). */
static int judge_error(const struct each_piece *p, struct each_list *list, int rc)
{
	if (is_passing(rc))
		return TRY_BUSY;
	if (!is_fault_of_piece(p->once, rc))
		return rc;
	explain_refusal(p, list, rc);
	return TRY_REFUSED;
}

/* ---- the command `true` ---- */

static void explain_unfinished(const struct each_list *list, uint32_t piece)
{
	char output[PATH_MAX];

	print_error("paxshm: %s: this output is unfinished, and paxctl each does not accept it. If it is "
		    "complete, " ONCE_ACCEPT_ADVICE "; otherwise remove it\n",
		    each_list_output(list, piece, output));
}

/* The look follows the test of the lock, because the holder may have finished just before that. */
bool each_piece_tell_if_partial(struct each_list *list, paxshm_session *s, uint32_t piece)
{
	char path[PATH_MAX];
	paxshm_once *once;

	if (!entry_exists(each_list_path(list, piece, path)) || each_piece_is_locked(list, s, piece) != 0)
		return false;
	if (each_list_new_once(list, piece, &once) < 0)
		return false;
	bool is_partial = paxshm_once_look(once) == ONCE_IS_MISSING && entry_exists(path);

	paxshm_once_free(once);
	if (is_partial)
		explain_unfinished(list, piece);
	return is_partial;
}

/* A piece without a finished output has nothing to restamp, unless a running attempt still makes one. */
static int refuse_to_restamp(const struct each_piece *p, struct each_list *list, paxshm_session *s)
{
	if (!paxshm_once_is_unfinished(p->once))
		return TRY_REFUSED;
	int rc = each_piece_is_locked(list, s, p->piece);

	if (rc < 0)
		return judge_error(p, list, rc);
	if (rc > 0)
		return TRY_BUSY;
	(void)each_piece_tell_if_partial(list, s, p->piece);
	return TRY_REFUSED;
}

/* ---- the attempt ---- */

/* The run has begun the piece for the last time. That attempt may still be running, or may have been cancelled since,
 * and then does not count. */
static int judge_last_attempt(const struct each_piece *p, const struct each_notes *notes, paxshm_session *s)
{
	int rc = each_piece_is_locked(notes->list, s, p->piece);

	if (rc < 0)
		return judge_error(p, notes->list, rc);
	if (rc > 0)
		return TRY_BUSY;
	int count = each_notes_count(notes, p->piece, 0);

	if (count < 0)
		return count;
	if (count < EACH_ATTEMPTS)
		return TRY_BUSY;
	if (count == EACH_ATTEMPTS)
		print_error("paxshm: %s: this piece was killed %d times, so this run gives it up\n",
			    each_list_item(notes->list, p->piece), EACH_ATTEMPTS);
	return TRY_GIVEN_UP;
}

/* Takes the lock, and counts the attempt. Only the count under the lock decides whether the piece may begin, because
 * another worker may have made an attempt since the caller read it. */
static int begin(struct each_piece *p, const struct each_notes *notes, paxshm_session *s)
{
	const struct paxshm_acquire try = { .size = sizeof(try), .flags = PAXSHM_NOWAIT, .no_quorum = PAXSHM_RETURN };
	char parent[ENTRY_PATH_BYTES];
	const char *path = paxshm_once_path(p->once);
	int rc = 0;

	if (access(entry_parent(path, parent), F_OK) < 0)
		rc = entry_create_parents(path);
	p->grant = (struct paxshm_grant)PAXSHM_INIT(p->grant);
	if (rc == 0)
		rc = paxshm_once_acquire(p->once, s, &try, &p->grant, nullptr);
	if (rc < 0)
		return judge_error(p, notes->list, rc);
	if (rc == 0)
		return TRY_DONE;
	if (each_list_only_restamps(notes->list)) { /* The finished output has gone since the look. */
		(void)paxshm_once_conclude(p->once, ONCE_ABANDONED);
		return TRY_REFUSED;
	}
	int count = each_notes_count(notes, p->piece, 1);

	if (count >= 0 && count <= EACH_ATTEMPTS)
		return TRY_BEGUN;
	(void)paxshm_once_conclude(p->once, ONCE_FAILED);
	return count < 0 ? count : TRY_GIVEN_UP;
}

static int try_with_count(struct each_piece *p, const struct each_notes *notes, paxshm_session *s, int count)
{
	if (count == EACH_GIVEN_UP)
		return TRY_GIVEN_UP;
	int rc = each_list_new_once(notes->list, p->piece, &p->once);

	if (rc == 0)
		rc = paxshm_once_look(p->once);
	if (rc < 0)
		return judge_error(p, notes->list, rc);
	if (rc == ONCE_IS_DONE)
		return TRY_DONE;
	if (rc == ONCE_IS_MISSING && each_list_only_restamps(notes->list))
		return refuse_to_restamp(p, notes->list, s);
	if (count == EACH_ATTEMPTS)
		return judge_last_attempt(p, notes, s);
	return begin(p, notes, s);
}

/* The note is created first, so that no worker takes the list for finished while this one looks. */
int each_piece_try(struct each_piece *p, const struct each_notes *notes, paxshm_session *s, uint32_t piece)
{
	int count = each_notes_count(notes, piece, 0), rc = 0;

	if (count < 0)
		return count;
	*p = (struct each_piece){ .piece = piece };
	int result = try_with_count(p, notes, s, count);

	if (result == TRY_BEGUN)
		return result;
	if (result == TRY_DONE)
		each_notes_remove(notes, piece);
	if (result == TRY_GIVEN_UP || result == TRY_REFUSED)
		rc = each_notes_give_up(notes, piece);
	paxshm_once_free(p->once);
	p->once = nullptr;
	return rc < 0 ? rc : result;
}
