/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "tools/paxctl/each/slot.h"

#include <sys/wait.h>
#include <unistd.h>

#include "lib/base/print.h"
#include "tools/paxctl/common/signals.h"
#include "tools/paxctl/each/report.h"
#include "tools/paxctl/each/shell_line.h"
#include "tools/paxctl/supervise/once_command.h"

#define SIGTERM_DELAY_US 200'000 /* A scheduler may signal the command so long before it signals paxctl. */

struct slot {
	paxshm_each *each;
	struct each_options *options;
	struct lock_options lock; /* Its `argv` is the command of the current piece. */
	struct lock_run run;
	char *variables[FIELD_NONE]; /* These are in the environment. setenv(3) would keep every value for ever. */
};

[[noreturn]] static void end(struct slot *slot, int status)
{
	(void)paxshm_each_close(slot->each);
	lock_run_exit(&slot->run, status);
}

/* ---- the command of a piece ---- */

static bool export_field(struct slot *slot, enum each_field field, const struct paxshm_piece *piece)
{
	char pattern[64];

	snprintf(pattern, sizeof(pattern), "%s=%s", shell_line_variable(field), each_field_text(field));
	char *variable = each_field_fill_new(pattern, piece->item, piece->number);

	if (!variable || putenv(variable) != 0) {
		free(variable);
		return false;
	}
	free(slot->variables[field]);
	slot->variables[field] = variable;
	return true;
}

static bool fill_words(struct slot *slot, const struct paxshm_piece *piece)
{
	char **patterns = slot->options->lock.argv, **words = slot->lock.argv;

	for (size_t i = 0; patterns[i]; i++) {
		free(words[i]);
		words[i] = each_field_fill_new(patterns[i], piece->item, piece->number);
		if (!words[i])
			return false;
	}
	return true;
}

/* Puts the piece's item into the command's words, or into the variables of its shell line. Returns false if memory runs
 * out. */
static bool prepare_command(struct slot *slot, const struct paxshm_piece *piece)
{
	if (!slot->options->is_shell_line)
		return fill_words(slot, piece);
	for (enum each_field field = FIELD_ITEM; field < FIELD_NONE; field++)
		if (!export_field(slot, field, piece))
			return false;
	return true;
}

/* ---- the end of a command ---- */

/* A shell exits with 128 plus the signal that has killed its command. */
static bool has_died_of(int status, int sig)
{
	return WIFSIGNALED(status) ? WTERMSIG(status) == sig : WEXITSTATUS(status) == 128 + sig;
}

static bool is_signalled(struct slot *slot, struct once_outcome outcome)
{
	struct foreground *f = &slot->run.foreground;

	if (outcome.is_signalled)
		return true;
	if (outcome.result == ONCE_COMMAND_FAILED && has_died_of(slot->run.status, SIGTERM)) {
		usleep(SIGTERM_DELAY_US);
		foreground_flush(f);
	}
	return foreground_cut_short(f) || signals_has_sigterm();
}

/* Returns whether the program cannot be started for any item. An item is to blame instead if it makes the arguments too
 * long, or if it is part of the program's name. */
static bool lacks_program(const struct slot *slot, struct once_outcome outcome)
{
	return outcome.exec_error && outcome.exec_error != -E2BIG && !each_field_find(slot->options->lock.argv[0]);
}

static uint32_t judge_failure(int status, const char *item)
{
	if (WIFSIGNALED(status))
		print_error("paxctl: %s: the command was ended by signal %d (%s)\n", item, WTERMSIG(status),
			    strsignal(WTERMSIG(status)));
	else
		print_error("paxctl: %s: the command has failed with status %d\n", item, WEXITSTATUS(status));
	if (has_died_of(status, SIGKILL) || has_died_of(status, SIGTERM))
		return PAXSHM_PIECE_KILLED;
	return PAXSHM_PIECE_FAILED;
}

/* Returns how the attempt counts. */
static uint32_t judge(const struct slot *slot, struct once_outcome outcome, bool stops, const char *item)
{
	if (outcome.result == ONCE_COMMAND_DONE)
		return PAXSHM_PIECE_DONE;
	if (outcome.result == ONCE_COMMAND_POSTPONED)
		return PAXSHM_PIECE_CANCELLED;
	if (slot->run.foreground.fd < 0) /* The piece may have used up the job's memory. */
		return PAXSHM_PIECE_KILLED;
	if (stops)
		return PAXSHM_PIECE_CANCELLED;
	if (outcome.result == ONCE_COMMAND_UNMARKED)
		return PAXSHM_PIECE_FAILED;
	if (outcome.result == ONCE_COMMAND_FAILED)
		return judge_failure(slot->run.status, item);
	print_error("paxctl: %s: the lock was lost while the command ran, so the piece is not done\n", item);
	return PAXSHM_PIECE_KILLED;
}

/* A slot that must stop keeps its signals blocked, so that it can leave its locks in order. */
static void run_piece(struct slot *slot, const struct paxshm_piece *piece)
{
	paxshm_each *each = slot->each;

	if (!prepare_command(slot, piece)) {
		(void)paxshm_each_abandon(each, PAXSHM_PIECE_CANCELLED);
		end(slot, fail(piece->item, -ENOMEM));
	}
	struct once_outcome outcome =
		once_command_run(&slot->run, &slot->lock, paxshm_each_once(each), paxshm_each_grant(each));
	bool must_end = is_signalled(slot, outcome);
	bool cannot_start = lacks_program(slot, outcome);
	bool stops = must_end || cannot_start;

	if (stops)
		paxshm_each_stop(each);
	if (paxshm_each_record(each, judge(slot, outcome, stops, piece->item)) < 0)
		end(slot, EXIT_OS);
	if (must_end)
		end(slot, EXIT_OS);
	if (cannot_start)
		end(slot, outcome.exec_error == -ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUN);
	once_command_leave(&slot->run);
}

/* ---- the loop ---- */

static void allocate_words(struct slot *slot)
{
	size_t n_words = 0;

	while (slot->options->lock.argv[n_words])
		n_words++;
	slot->lock.argv = (char **)calloc(n_words + 1, sizeof(*slot->lock.argv));
	if (!slot->lock.argv)
		exit(fail("the command", -ENOMEM));
}

void slot_main(paxshm_each *each, struct each_options *options, atomic_flag *has_explained)
{
	static struct slot slot;
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	int rc;

	slot.each = each;
	slot.options = options;
	slot.lock = options->lock;
	if (!options->is_shell_line)
		allocate_words(&slot);
	lock_run_begin(&slot.run, &slot.lock);
	slot.run.foreground.has_many_commands = true;
	slot.run.held.s = open_to_acquire(slot.lock.common, PAXSHM_KEEP_LIFE, &slot.lock.how);
	paxshm_each_help(each, slot.run.held.s);
	while ((rc = paxshm_each_next(each, 0, &piece)) == 1)
		run_piece(&slot, &piece);
	slot.run.status = 0;
	/* Of the worker's slots, only the first that fails prints the reason. */
	bool explains = rc != 0 && !atomic_flag_test_and_set(has_explained);

	end(&slot, report_end(each, options, rc, explains));
}
