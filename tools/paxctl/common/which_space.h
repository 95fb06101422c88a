/* SPDX-License-Identifier: Apache-2.0 */
/*
 * which_space: an answer such as "no holder" is true of one space only, so on a site with spaces it names the space.
 * Without spaces the texts stay as they are.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_WHICH_SPACE_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_WHICH_SPACE_H

#include "lib/paxshm.h"

#define SITE_SPACE "default" /* the site's own tables */
#define IN_SPACE_TEXT (PAXSHM_NAME_BYTES + 24)

/* Whether the caller could have opened another space than that of `s`. This may ask the agent. */
bool has_other_spaces(const paxshm_session *s);

/* Fills `out` with ` in the space "NAME"`, or with "", and returns it. */
char *in_space(const paxshm_session *s, char out[IN_SPACE_TEXT]);

/* Prints on standard error which space was searched, if there are others, followed by `advice`, which may be "". Call
 * it after the command's output. */
void note_space(const paxshm_session *s, const char *command, const char *advice);

#endif
