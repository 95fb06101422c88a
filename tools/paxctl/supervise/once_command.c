/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/supervise/once_command.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>

#include "lib/base/print.h"
#include "lib/convention/enclosing.h"
#include "lib/private.h"
#include "tools/common/process_tree.h"

/* How long the lock waits for processes that the command left. It must wait, because the output of `fill > >(gzip
 * >out)` is complete only when gzip has ended. The wait is limited, because the command may have started a daemon. */
#define LINGER_S 10u

int once_command_refuse(const paxshm_once *once, int rc)
{
	const char *input = paxshm_once_bad_input(once), *path = paxshm_once_path(once);

	if (input) {
		print_error("paxctl: %s: %s, so the command was not run\n", input, once_input_problem(rc));
		return rc == -EINVAL ? EXIT_USAGE : EXIT_OS;
	}
	if (rc == -EISDIR) {
		print_error("paxctl: %s: this directory was emptied, or was not made under paxctl once, so the command "
			    "was not run: %s\n",
			    path, ONCE_MARKER_ADVICE);
		return EXIT_USAGE;
	}
	if (rc != -ENOTEMPTY) /* The library has explained that. */
		print_error("paxctl: %s: the marker cannot be created, so the command was not run: %s\n", path,
			    strerror(-rc));
	return EXIT_OS;
}

/* Returns the name of a signal after which the command may have written a checkpoint and exited with 0, or NULL. This
 * cannot catch every such case: Slurm's proctrack/linuxproc signals children before their parents, and at the time
 * limit no SIGCONT comes first. */
static const char *stopping_signal(const struct foreground *f)
{
	static const char *const warnings[] = {
		[SIGUSR1] = "SIGUSR1", [SIGUSR2] = "SIGUSR2", [SIGALRM] = "SIGALRM", [SIGXCPU] = "SIGXCPU"
	};

	for (size_t sig = 0; sig < ARRAY_LEN(warnings); sig++)
		if (warnings[sig] && foreground_got(f, (int)sig))
			return warnings[sig];
	return foreground_cut_short(f) ? "a request to terminate" : NULL;
}

/* ---- the wait for background processes ---- */

static struct {
	paxshm_once *once;
	pthread_t writer;
	bool is_recorded;
} lingering;

static void *record_lingering(void *once)
{
	paxshm_once_set_lingering(once, true);
	return NULL;
}

/* A thread writes the record, because the guard must not wait for a file server while processes run. */
static void begin_lingering(struct guard *guard)
{
	struct locked_command *held = (struct locked_command *)guard;

	if (!stopping_signal(held->foreground) && locked_command_check(held) == 0)
		lingering.is_recorded = pthread_create(&lingering.writer, NULL, record_lingering, lingering.once) == 0;
}

/* Returns whether the command has succeeded, and the wait for its background processes was cut short. */
static bool end_lingering(struct lock_run *r, bool has_succeeded)
{
	if (!lingering.is_recorded)
		return false;
	lingering.is_recorded = false;
	pthread_join(lingering.writer, NULL);
	if (!has_succeeded || stopping_signal(&r->foreground))
		return true;
	if (locked_command_check(&r->held) != -ESTALE)
		paxshm_once_set_lingering(r->once, false);
	return false;
}

/* ---- the command ---- */

static enum once_command_result mark_as_done(paxshm_once *once, const char *stopped_by, enum once_ending if_not)
{
	const char *path = paxshm_once_path(once);

	if (stopped_by) {
		print_error("paxctl: %s: the work does not count as done, because the command got %s; if it is "
			    "complete, " ONCE_ACCEPT_ADVICE "\n",
			    path, stopped_by);
		(void)paxshm_once_conclude(once, if_not);
		return ONCE_COMMAND_UNMARKED;
	}
	int rc = paxshm_once_conclude(once, ONCE_SUCCEEDED);

	if (rc < 0) {
		print_error("paxctl: %s: the command has succeeded, but the work cannot be marked as done: %s\n", path,
			    rc == -ETXTBSY ? paxshm_strerror(rc) : strerror(-rc));
		return ONCE_COMMAND_UNMARKED;
	}
	if (rc == ONCE_UNRECORDED)
		print_error("paxctl: %s: warning: the record of unfinished work vanished, so other callers may have "
			    "used this file too early: either the command removed it, or a caller that does not share "
			    "these locks did the work too\n",
			    path);
	return ONCE_COMMAND_DONE;
}

static enum once_command_result end_work(struct lock_run *r, bool has_succeeded)
{
	struct locked_command *held = &r->held;

	if (held->guard.left_processes)
		print_error(
			"paxctl: %s: warning: processes that the command started still run %u s after it exited, and "
			"continue without the lock: if they write its results, make the command wait for them\n",
			held->key, LINGER_S);
	foreground_flush(&r->foreground);
	const char *stopped_by = stopping_signal(&r->foreground); /* a later signal cannot have reached the command */
	bool was_cut_short = end_lingering(r, has_succeeded);
	enum once_ending if_not_done = ONCE_FAILED;

	/* The output of a command that has exited with 0 stays in place, so that the user can still accept it. */
	if (was_cut_short || (has_succeeded && stopped_by))
		if_not_done = ONCE_ABANDONED;
	/* No command runs now, so the guard has no deadline and may block. The job may be suspended meanwhile. */
	if (has_succeeded && !stopped_by) {
		paxshm_once_sync(r->once);
		locked_command_end(held, &r->foreground);
	}
	if (locked_command_check(held) < 0) {
		held->lost = true;
		return ONCE_COMMAND_LOST;
	}
	if (has_succeeded && !held->lost) /* The work has ended under the lock, so a later loss does not matter. */
		return mark_as_done(r->once, stopped_by, if_not_done);
	(void)paxshm_once_conclude(r->once, if_not_done);
	if (held->lost || held->guard.end.reason)
		return ONCE_COMMAND_LOST;
	return ONCE_COMMAND_FAILED;
}

/* Ties the lock to a new child. The locks of earlier commands must not pile up in the environment, and the daemons that
 * those have left are no part of this command. */
static bool tie(struct lock_run *r)
{
	const char *outer = getenv(ENCLOSING_VARIABLE);
	char *saved = outer ? strdup(outer) : NULL;
	bool has_others = r->foreground.has_many_commands && !process_tree_is_empty();
	bool is_tied = lock_run_tie(r);

	if (is_tied && has_others)
		process_tree_begin_with_newest();
	if (saved)
		setenv(ENCLOSING_VARIABLE, saved, 1);
	else if (!outer)
		unsetenv(ENCLOSING_VARIABLE);
	free(saved);
	return is_tied;
}

struct once_outcome once_command_run(struct lock_run *r, struct lock_options *options, paxshm_once *once,
				     const struct paxshm_grant *grant)
{
	struct locked_command *held = &r->held;
	struct once_outcome outcome = { .result = ONCE_COMMAND_POSTPONED };

	options->key = paxshm_once_key(once);
	locked_command_attach(held, options, paxshm_once_session(once), paxshm_once_lock(once), &r->foreground);
	held->grants[0] = *grant;
	held->guard.linger_ms = LINGER_S * 1000ull;
	held->guard.begins_lingering = begin_lingering;
	r->once = lingering.once = once;
	r->status = 0;
	if (!tie(r))
		return outcome;
	outcome.result = end_work(r, lock_run_command(r, &r->command));
	outcome.exec_error = held->exec_error;
	outcome.is_signalled = r->foreground.fd < 0 || stopping_signal(&r->foreground);
	return outcome;
}

void once_command_leave(struct lock_run *r)
{
	child_drop(&r->command);
	paxshm_once_release(r->once);
	r->once = NULL;
	paxshm_declare(r->held.s, 0, SESSION_HAS_COMMAND);
	foreground_rest(&r->foreground);
}
