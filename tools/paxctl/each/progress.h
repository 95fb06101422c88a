/* SPDX-License-Identifier: Apache-2.0 */
/*
 * progress: the line that shows on a terminal how far the list is. It stands at the right margin and leaves the cursor
 * where it was, so that it garbles no output of the commands.
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_PROGRESS_H
#define PAXSHM_TOOLS_PAXCTL_EACH_PROGRESS_H

#include "lib/each/each.h"

/* Returns whether standard error is a terminal that can show the line. */
bool progress_is_possible(void);

/* These do nothing while paxctl is in the background. */
void progress_show(struct each_progress progress);
void progress_erase(void);

#endif
