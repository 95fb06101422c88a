/* SPDX-License-Identifier: Apache-2.0 */
/* thread: threads beside the agent's own, as for calls of a name service, which may hang. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_THREAD_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_THREAD_H

/* Starts a detached thread that blocks all signals: the main thread handles them. 0 or -errno. */
int thread_start(void *(*run)(void *context), void *context);

#endif
