/* SPDX-License-Identifier: Apache-2.0 */
/* thread: for calls that may hang, such as those of a name service. */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_THREAD_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_THREAD_H

/* Starts a detached thread that blocks all signals: the main thread handles them. 0 or -errno. */
int thread_start(void *(*run)(void *context), void *context);

#endif
