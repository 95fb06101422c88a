/* SPDX-License-Identifier: Apache-2.0 */
/*
 * helper_thread: a second thread of a guard, for work that the main thread cannot do, because it is blocked in an
 * acquire, or must end its program by a deadline. The thread gets no signals.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMON_HELPER_THREAD_H
#define PAXSHM_TOOLS_PAXCTL_COMMON_HELPER_THREAD_H

#include <pthread.h>

#include "lib/paxshm.h"

struct helper_thread {
	pthread_t id;
	int end_fd; /* an eventfd: readable when the thread is to end */
	bool runs;
};

/* Returns 0 or a negative errno. */
int helper_thread_start(struct helper_thread *t, void *(*work)(void *context), void *context);

/* Sleeps for `ms`, or until `fd` (-1: none) is readable. The helper thread calls it, and must end if it returns
 * false. */
bool helper_thread_sleep(const struct helper_thread *t, int ms, int fd);

/* Ends the thread, if it runs, and cancels the calls on `s` in which it waits. */
void helper_thread_stop(struct helper_thread *t, paxshm_session *s);

#endif
