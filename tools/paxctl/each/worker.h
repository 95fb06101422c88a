/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker: the process that the user has started. It is the member of the team, and holds no piece. It forks the slots,
 * passes signals on to them, shows the progress, and cleans up after them however they have ended.
 *
 *   worker  --fork-->  foreground of a slot  --fork-->  guard  --fork-->  command
 *
 * Used by: paxctl each.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_EACH_WORKER_H
#define PAXSHM_TOOLS_PAXCTL_EACH_WORKER_H

#include "lib/each/each.h"
#include "tools/paxctl/each/each_options.h"

/* Does the work, and closes `each`. Returns the exit status, or ends by the signal that the worker has got. */
int worker_run(paxshm_each *each, struct each_options *options);

#endif
