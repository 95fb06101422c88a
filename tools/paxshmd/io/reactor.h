/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reactor: the event loop of the agent's process. A turn handles events one by one, lets the agent do all that is due,
 * sends what is queued for other hosts with one call for each, and then sleeps, unless a doorbell was rung.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_REACTOR_H
#define PAXSHM_TOOLS_PAXSHMD_IO_REACTOR_H

/* Takes over from the keeper on IPC_FD, and serves until it is told to end. Returns the exit status. */
int reactor_run(void);

#endif
