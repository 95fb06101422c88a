/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "lib/once/attempt.h"

#include <errno.h>
#include <string.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/file/file_system.h"
#include "lib/file/path.h"
#include "lib/once/saved.h"
#include "lib/once/store.h"

int attempt_look(struct attempt *a)
{
	int rc = inputs_stamp(&a->inputs, a->output.path, &a->stamp);

	if (rc < 0)
		return rc;
	return output_look(&a->output, a->stamp);
}

int attempt_look_again(struct attempt *a)
{
	int rc = output_refresh(&a->output);

	if (rc < 0)
		return rc;
	return attempt_look(a);
}

bool attempt_survey(struct attempt *a)
{
	a->has_output = entry_exists(a->output.path);
	a->has_store = store_exists(a->output.path);
	*a->old = '\0';
	if (a->has_store)
		saved_find_old(a->output.path, a->old);
	return a->has_output || *a->old;
}

/* ---- moving outputs ---- */

static int fail_to_move(const struct attempt *a, const char *what, int rc)
{
	print_error("paxshm: %s: %s cannot be moved away: %s; move it yourself\n", a->output.path, what, strerror(-rc));
	return -ENOTEMPTY;
}

/* Moves away the output of an attempt that had this stamp. If the old output will take its place, the user cannot
 * simply move it back, so a later --resume does that. */
static int move_partial_away(struct attempt *a, struct once_stamp stamp)
{
	const char *path = a->output.path;
	int rc = saved_add_partial(path, *a->old ? stamp : (struct once_stamp){ 0 }, a->partial);

	a->partial_stamp = stamp;
	if (rc < 0) {
		*a->partial = '\0';
		return fail_to_move(a, "the output of an unfinished attempt", rc);
	}
	const char *consequence = *a->old ? "the previous output returns" : "the work must begin again";

	if (*a->partial)
		print_error("paxshm: %s: an attempt did not finish, so %s. The attempt's output was moved to %s; a "
			    "success deletes the files there that it has written anew. To continue from such output, "
			    "use --resume\n",
			    path, consequence, a->partial);
	return 0;
}

/* Moves the old output back. The records are removed first, or that output would look unfinished. */
static int restore_old(struct attempt *a)
{
	const char *path = a->output.path;
	int rc = record_find_and_remove(path);

	if (rc >= 0)
		rc = saved_restore_old(path, a->old);
	if (rc < 0) {
		print_error("paxshm: %s: the previous output cannot be moved back from %s: %s\n", path, a->old,
			    strerror(-rc));
		return -ENOTEMPTY;
	}
	*a->old = *a->partial = '\0';
	return 0;
}

/* ---- a failure ---- */

/* Ensures that a record exists if the output does. The work may have removed it with its directory. */
static void leave_unfinished(struct attempt *a)
{
	if (entry_exists(a->output.path))
		(void)record_ensure(&a->record, a->output.path, a->stamp);
	else
		(void)record_remove(&a->record, a->output.path);
}

/* Output that was made while an input changed fits no stamp, so it must not stay for --resume. */
static void fail(struct attempt *a)
{
	bool is_mixed = a->sync_error == -ETXTBSY;
	int rc = 0;

	if (*a->old && !entry_exists(a->old)) /* The work has removed it with its directory. */
		*a->old = '\0';
	if ((*a->old || is_mixed) && entry_exists(a->output.path))
		rc = move_partial_away(a, is_mixed ? (struct once_stamp){ 0 } : a->stamp);
	if (rc == 0 && *a->old)
		(void)restore_old(a);
	else
		leave_unfinished(a);
}

/* ---- before the work ---- */

/* Deals with the output of an unfinished attempt. Returns 1 if it stays, and otherwise 0 or an error. */
static int take_over(struct attempt *a)
{
	const char *path = a->output.path;
	struct record_note earlier = record_read(path);
	bool is_same_work = stamp_equals(earlier.stamp, a->stamp);

	if (a->mode == ONCE_ACCEPT || (a->mode == ONCE_RESUME && is_same_work)) {
		int rc = record_ensure_both(&a->record, path, a->stamp);

		if (rc == 0 && earlier.lingers && a->mode == ONCE_RESUME)
			record_write(&a->record, (struct record_note){ .stamp = a->stamp });
		return rc < 0 ? rc : 1;
	}
	if (earlier.lingers && (is_same_work || !a->stamp.is_set)) {
		print_error("paxshm: %s: the work has succeeded, but was killed while it waited for its background "
			    "processes. If the output is complete, " ONCE_ACCEPT_ADVICE "; "
			    "otherwise remove the output. If the work leaves a server running, add -o\n",
			    path);
		return -ENOTEMPTY;
	}
	return move_partial_away(a, earlier.stamp);
}

/* The old output is moved before the record is created, so that it never looks unfinished. */
static int begin_afresh(struct attempt *a, enum once_state state)
{
	const char *path = a->output.path;
	int rc = 0;

	if (state == ONCE_IS_OUTDATED) {
		rc = saved_add_old(path, a->output.stamp, a->old);
		if (rc < 0)
			return fail_to_move(a, "the outdated output", rc);
	}
	if (a->has_store)
		rc = store_write_stamp(path, (struct once_stamp){ 0 }, 0);
	if (rc >= 0)
		rc = record_renew(&a->record, path, a->stamp);
	if (rc < 0) {
		if (*a->old)
			(void)restore_old(a);
		return rc;
	}
	if (a->mode == ONCE_RESUME && *a->old)
		saved_resume_partial(path, a->stamp);
	return 1;
}

/* Nothing tells whether earlier work has made the link, or has written through it. In the first case the target may be
 * raw data, so it must neither be moved, nor get a stamp with which a later rebuild would move it. */
static int refuse_link(const struct output *o)
{
	print_error(
		"paxshm: %s: this link leads to %s, which has no stamp and may not be the work's output; if the work "
		"makes the link, remove the link, and otherwise name its target\n",
		o->link, o->path);
	return -ENOTEMPTY;
}

/* Returns as attempt_begin(). */
static int prepare_files(struct attempt *a, enum once_state state)
{
	if (state == ONCE_IS_MISSING && a->has_output) {
		int rc = take_over(a);

		if (rc != 0)
			return rc;
	}
	if (state == ONCE_IS_MISSING && *a->old) { /* A rebuild was killed, and the old output may be good again. */
		int rc = restore_old(a);

		if (rc == 0)
			rc = attempt_look_again(a);
		if (rc <= 0)
			return rc;
		state = rc;
	}
	if (state == ONCE_IS_OUTDATED && *a->output.link && !a->output.stamp.is_set)
		return refuse_link(&a->output);
	if (state == ONCE_IS_OUTDATED && a->mode == ONCE_ACCEPT)
		return output_mark(&a->output, a->stamp);
	return begin_afresh(a, state);
}

int attempt_begin(struct attempt *a, enum once_state state)
{
	*a->partial = '\0';
	a->is_synced = false;
	a->sync_error = 0;
	inputs_await_tick(&a->inputs);
	int rc = prepare_files(a, state);

	if (rc <= 0)
		return rc;
	rc = file_system_watch(a->record.path, a->record.device, &a->watch);
	if (rc < 0) {
		fail(a);
		return rc;
	}
	return 1;
}

/* ---- a success ---- */

/* The record must outlast unwritten data. Callers without the lock read the output as soon as the record is gone, and
 * Lustre removes a name at once, but keeps a closed file's data in the node's cache, which an eviction discards. The
 * output is synced by itself first, because syncfs(2) reports no errors before Linux 5.8. A stamp needs no sync,
 * because a damaged one only causes a rebuild. */
void attempt_sync(struct attempt *a)
{
	struct once_stamp now;

	if (a->is_synced)
		return;
	a->is_synced = true;
	if (inputs_stamp(&a->inputs, a->output.path, &now) < 0 || !stamp_equals(now, a->stamp)) {
		a->sync_error = -ETXTBSY;
		return;
	}
	path_refresh(a->output.path); /* the work may have run on other hosts, too */
	a->sync_error = file_system_sync(a->output.path);
	if (a->sync_error == 0 && a->watch >= 0)
		a->sync_error = file_system_sync_all(a->watch);
}

/* Returns whether the work has not created an output that it had to create. That is so with --clean, and wherever an
 * earlier attempt has made one, because an empty marker must not take the place of an output. */
static bool lacks_output(const struct attempt *a)
{
	return (a->mode == ONCE_CLEAN || *a->partial || *a->old) && !entry_exists(a->output.path);
}

/* Moves the earlier attempt's output back if it can, because the user may have completed that by hand. */
static int fail_without_output(struct attempt *a)
{
	const char *path = a->output.path, *advice = "";
	bool may_return = *a->partial && !*a->old && stamp_equals(a->partial_stamp, a->stamp);

	if (may_return && entry_move_here(path, a->partial) == 0) {
		advice = ", so the earlier output was moved back; to accept that, " ONCE_ACCEPT_ADVICE;
		store_tidy(path);
	} else if (!*a->partial && !*a->old) {
		advice = "; for a marker, leave out --clean";
	}
	print_error("paxshm: %s: the work has not created this file%s\n", path, advice);
	fail(a);
	return -ENOENT;
}

static int create_marker(const char *path)
{
	int rc = entry_create_parents(path);

	if (rc < 0)
		return rc;
	return entry_force(entry_create, path, "");
}

/* Marks the output as finished, and creates it as an empty marker unless it `exists`. Returns as record_remove(). */
static int publish(struct attempt *a, bool exists)
{
	const char *path = a->output.path;
	int rc = exists ? 0 : create_marker(path);

	if (rc == 0)
		rc = output_mark(&a->output, a->stamp);
	if (rc < 0)
		return rc;
	entry_announce(path);
	return record_remove(&a->record, path);
}

/* The work is done at the moment when the records are removed. */
static int succeed(struct attempt *a)
{
	const char *path = a->output.path;
	struct stat attributes;

	if (a->sync_error < 0) {
		fail(a);
		return a->sync_error;
	}
	if (lacks_output(a))
		return fail_without_output(a);
	int existed = path_still_exists(path, 0, &attributes);
	int rc = existed < 0 ? existed : publish(a, existed);

	if (rc < 0) {
		if (*a->old)
			fail(a);
		return rc;
	}
	a->has_made_marker = !existed;
	if (existed && (a->has_store || a->has_output))
		saved_prune(path, a->old);
	bool had_record = rc > 0;

	if (existed && !had_record)
		return ONCE_UNRECORDED;
	return 0;
}

int attempt_conclude(struct attempt *a, enum once_ending ending)
{
	if (ending == ONCE_SUCCEEDED)
		return succeed(a);
	path_refresh(a->output.path);
	if (ending == ONCE_FAILED)
		fail(a);
	else
		leave_unfinished(a);
	return 0;
}
