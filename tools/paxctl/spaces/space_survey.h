/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space_survey: reads the state of every space that admits the caller. It opens only spaces that run on this host, so
 * it starts none, except in space_survey_take_at_least_one(). A space whose agent hangs delays it by a second.
 *
 * Used by: paxctl spaces, status, metrics and leader; all_spaces.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SPACES_SPACE_SURVEY_H
#define PAXSHM_TOOLS_PAXCTL_SPACES_SPACE_SURVEY_H

#include "tools/paxctl/common/paxctl.h"
#include "tools/paxctl/common/which_space.h"
#include "tools/paxctl/views/status/status_next.h"

struct space_state {
	struct paxshm_space_info info;
	bool answers; /* it runs, and the fields up to `voters` are valid */
	bool is_late; /* it did not run when it was listed, so an open may have to wait for the voters */
	bool serving; /* this host can get its locks */
	struct paxshm_status status;
	struct paxshm_name_room names;
	uint32_t era;
	uint32_t voters[7];      /* ids, as its configuration has them */
	bool changes_voters;     /* a change of voters is pending, or cannot be ruled out because the space is silent */
	char trouble[NEXT_TEXT]; /* why no voter should be stopped now; "": it is settled, or does not run */

	/* Only the reader of paxctl metrics fills these. */
	struct paxshm_timings timings;
	uint32_t value_cells;
};

struct space_survey {
	struct space_state *spaces; /* the site's own first, if it admits the caller */
	unsigned n;
	bool is_partial;                 /* --space has left the others out */
	char cluster[PAXSHM_NAME_BYTES]; /* "": no space admits the caller */
};

/* Lists the spaces, or only the one that --space names, and fills `info` of each. Returns 0, or an error of
 * paxshm_spaces(), which paxshm_open_reason() explains. */
int space_survey_list(struct space_survey *ret, const struct common *common);
/* The same, and reads the state of those that run. */
int space_survey_take(struct space_survey *ret, const struct common *common);
/* The same, and calls `reader` for each space that answers, from several threads. An error counts as no answer. */
typedef int space_reader(paxshm_session *s, struct space_state *space);
int space_survey_take_with(struct space_survey *ret, const struct common *common, space_reader *reader);
/* Like space_survey_take_with(), but if no space runs, it opens one as an ordinary read-only command does: a space that
 * does not exist looks empty, and an observer starts one that exists. So it also returns the errors of
 * paxshm_open(). */
int space_survey_take_at_least_one(struct space_survey *ret, const struct common *common, space_reader *reader);
void space_survey_release(struct space_survey *survey);

/* Calls `act` with a session in a space that has answered. If the open or `act` fails (-errno), the space counts as one
 * that does not answer. The session is closed at once, because it would keep an idle space running. */
typedef int space_action(paxshm_session *s, void *context);
void space_enter(struct space_state *space, const struct common *common, space_action *act, void *context);

bool space_runs(const struct space_state *space);
bool space_is_site(const struct space_state *space);

#endif
