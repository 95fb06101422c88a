/* SPDX-License-Identifier: Apache-2.0 */
/* start: the handlers of the requests that start a program under a name, or a standby for it (background.h). */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_START_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_START_H

#include "tools/paxctl/starter/worker.h"

/* Returns what background_start() returns. */
int start_program(struct worker *w);

/* Returns 0 if a guard on this host now waits for the name, -ESTALE if the program that needed the standby has ended
 * or is stopping, -EXDEV if the starter is in another batch job, or another error. */
int start_stand_by(struct worker *w);

#endif
