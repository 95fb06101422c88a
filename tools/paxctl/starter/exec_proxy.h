/* SPDX-License-Identifier: Apache-2.0 */
/* exec_proxy: the side of paxctl exec that runs on the command's host. exec_protocol.h shows the processes. */
#ifndef PAXSHM_TOOLS_PAXCTL_STARTER_EXEC_PROXY_H
#define PAXSHM_TOOLS_PAXCTL_STARTER_EXEC_PROXY_H

#include "tools/paxctl/starter/worker.h"

/* Handles STARTER_EXEC: starts a proxy under the request's key, and waits until it takes calls. */
int exec_launch(struct worker *w);

/* paxctl exec --relay: runs `command` under the name PAXSHM_NAME. WORKER_LIFELINE_FD must be open.
 * Returns an exit status when the caller is gone and the command's process tree has ended. */
int exec_proxy(const struct common *common, char **command);

#endif
