/* SPDX-License-Identifier: Apache-2.0 */
/* status_spaces: what `paxctl status` says of the spaces besides that of its own session. */
#ifndef PAXSHM_TOOLS_PAXCTL_SPACES_STATUS_SPACES_H
#define PAXSHM_TOOLS_PAXCTL_SPACES_STATUS_SPACES_H

#include <jansson.h>

#include "tools/paxctl/spaces/space_survey.h"

/* Surveys the spaces that run here, and leaves `own` out; with --space there are none. Returns false after a line on
 * standard error. */
bool survey_other_spaces(struct space_survey *ret, const struct common *common, const char *own);

unsigned count_unsettled(const struct space_survey *others);

/* Prints the lines "spaces" and "next", unless there is no other space. */
void print_other_spaces(const struct space_survey *others);
void add_other_spaces(const struct space_survey *others, json_t *out); /* "unsettled_spaces" */

#endif
