/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_plan: the result of a survey, and the order in which its pieces begin. One worker makes it, and the others read
 * it from a file beside the notes, so that they need not look at the outputs.
 *
 * Used by: the other files of `each`.
 */
#ifndef PAXSHM_LIB_EACH_EACH_PLAN_H
#define PAXSHM_LIB_EACH_EACH_PLAN_H

#include "lib/each/each_notes.h"

enum each_mark : char { PLAN_DONE = 'd', PLAN_UNTRIED = 'u', PLAN_TRIED = 't' };

struct each_plan {
	uint64_t id; /* This is a random number, or 0 while there is no plan. */
	enum each_mark *marks;
	uint32_t n_pieces, n_undone;
	/* each_plan_piece() goes over the marks twice. It has taken `n_steps`, and has found `n_passed` pieces. */
	uint32_t n_steps, n_passed;
};

/* Returns 0 or -ENOMEM. */
int each_plan_init(struct each_plan *plan, uint32_t n_pieces);
void each_plan_release(struct each_plan *plan);

/* Completes a plan whose marks are set. */
void each_plan_seal(struct each_plan *plan, uint64_t id);

/* Returns the piece at a position below `n_undone`. Untried pieces come first. Rising positions are cheap. */
uint32_t each_plan_piece(struct each_plan *plan, uint32_t position);

/* A plan in which all is done needs no file, so that finished outputs may be read-only. Returns 0 or an error. */
int each_plan_write(const struct each_plan *plan, const struct each_notes *notes);
/* Returns whether the file is complete. Otherwise there is no plan. */
bool each_plan_read(struct each_plan *plan, const struct each_notes *notes, uint64_t id, uint32_t n_undone);
void each_plan_remove(const struct each_notes *notes, uint64_t id);

#endif
