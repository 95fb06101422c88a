/* SPDX-License-Identifier: Apache-2.0 */
/*
 * each_survey: finds out which pieces are done, without a lock. It lists a directory that has many outputs, and looks
 * at an output as `once` does only if the listings leave a doubt.
 *
 * Used by: each_turn.c and each_undone.c.
 */
#ifndef PAXSHM_LIB_EACH_EACH_SURVEY_H
#define PAXSHM_LIB_EACH_EACH_SURVEY_H

#include "lib/each/each_plan.h"
#include "lib/session/wait_limit.h"

/* A client's cache may show a finished output as absent. A check looks again at each such piece, unless this run has
 * given it up. */
enum each_survey_kind {
	SURVEY_ALL,
	SURVEY_CHECKS_ALL,
	SURVEY_CHECKS_CHANGES, /* A piece that the plan marks as done stays so if one listing confirms that. */
};

/* Sets the plan's marks, with the notes as they were last listed. Returns 0, -ENOMEM, or as wait_limit_over(). */
int each_survey(struct each_plan *plan, const struct each_notes *notes, enum each_survey_kind kind,
		struct wait_limit limit);

#endif
