/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/each/report.h"

#include <unistd.h>

#include "lib/base/base.h"
#include "lib/base/print.h"
#include "lib/job/batch_job.h"

#define NAMED_MAX 1000u /* Each task of an array writes these into its log. */

/* ---- without a command ---- */

/* Returns whether any piece has been begun, and so may be running. This reads only files, because no session is
 * attached yet, so a report on finished work needs no agent. */
static bool may_any_be_running(paxshm_each *each)
{
	struct paxshm_piece piece = PAXSHM_INIT(piece);

	for (uint32_t cursor = 0; paxshm_each_next_undone(each, &cursor, &piece) == 1;)
		if (piece.state == PAXSHM_PIECE_RUNNING)
			return true;
	return false;
}

/* A person gets the item with escapes. A program gets it unchanged, so that it can make a new list. */
static void print_state(const struct paxshm_piece *piece, bool is_for_person, bool ends_with_nul)
{
	static const char *const names[] = { [PAXSHM_PIECE_RUNNING] = "running",
					     [PAXSHM_PIECE_FAILED] = "failed",
					     [PAXSHM_PIECE_MISSING] = "missing" };

	print_verbatim(stdout, names[piece->state], strlen(names[piece->state]));
	print_verbatim(stdout, "\t", 1);
	if (is_for_person) {
		print("%s\n", piece->item);
		return;
	}
	print_verbatim(stdout, piece->item, strlen(piece->item));
	print_verbatim(stdout, ends_with_nul ? "" : "\n", 1);
}

int report_states(paxshm_each *each, const struct each_options *options)
{
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	uint32_t counts[PAXSHM_PIECE_MISSING + 1] = {}, n_pieces = paxshm_each_progress(each).n_pieces;
	int n_undone = paxshm_each_look(each), rc;
	bool is_for_person = isatty(STDOUT_FILENO);
	paxshm_session *s = nullptr;

	if (n_undone < 0)
		return fail(options->list, n_undone);
	if (may_any_be_running(each))
		s = open_session(options->lock.common, 0);
	paxshm_each_attach(each, s);
	for (uint32_t cursor = 0; (rc = paxshm_each_next_undone(each, &cursor, &piece)) == 1;) {
		counts[piece.state]++;
		print_state(&piece, is_for_person, options->has_nuls);
	}
	paxshm_each_attach(each, nullptr);
	paxshm_close(s);
	if (rc < 0)
		return fail(options->list, rc);
	fflush(stdout);
	print_error("paxctl: %u done, %u running, %u failed, %u missing\n", n_pieces - (uint32_t)n_undone,
		    counts[PAXSHM_PIECE_RUNNING], counts[PAXSHM_PIECE_FAILED], counts[PAXSHM_PIECE_MISSING]);
	return n_undone ? EXIT_INCOMPLETE : 0;
}

/* ---- at the end of a worker ---- */

static const char *remedy(const struct each_options *options)
{
	if (once_options_mode(&options->lock.once, options->lock.argv) == ONCE_ACCEPT)
		return "run the line with the command that makes the outputs";
	return batch_job_in_array() ? "submit a new array to retry" : "repeat the line to retry";
}

static void name_undone(paxshm_each *each, const struct each_options *options)
{
	struct paxshm_piece piece = PAXSHM_INIT(piece);
	uint32_t n_undone = 0;

	for (uint32_t cursor = 0; paxshm_each_next_undone(each, &cursor, &piece) == 1;)
		if (++n_undone <= NAMED_MAX)
			print_error("paxctl: not done: %s\n", piece.item);
	if (n_undone > NAMED_MAX)
		print_error("paxctl: the same line without its command lists the other items\n");
	print_error("paxctl: %u of %u pieces %s not done; %s\n", n_undone, paxshm_each_progress(each).n_pieces,
		    n_undone == 1 ? "is" : "are", remedy(options));
}

int report_end(paxshm_each *each, const struct each_options *options, int rc, bool explains)
{
	if (rc == PAXSHM_INCOMPLETE && explains)
		name_undone(each, options);
	if (rc == PAXSHM_TOO_MANY_FAILURES && explains)
		print_error("paxctl: this worker stops, because it has reached --max-failures %u\n",
			    options->max_failures);
	if (rc == PAXSHM_INCOMPLETE || rc == PAXSHM_TOO_MANY_FAILURES || rc == EACH_HAS_PARTIAL)
		return EXIT_INCOMPLETE;
	if (rc == 0)
		return 0;
	if (rc == -EDEADLK) /* The library has explained that. */
		return EXIT_USAGE;
	if (rc == -ECANCELED) /* The worker was signalled. */
		return EXIT_OS;
	print_error("paxctl: this worker stops: %s\n", error_text(rc));
	return exit_status(rc);
}
