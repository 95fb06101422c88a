/* SPDX-License-Identifier: Apache-2.0 */
/*
 * signal_hook: lets the runtime of a language end an interruptible wait for a signal that no sleep has noticed.
 *
 * EINTR tells a thread only of a handler that ran in that thread while it slept. An interpreter postpones its handlers
 * until the call returns, so it would lose a signal that came between two sleeps, or to another thread. Every
 * interruptible wait asks the hook about once a second, or more often.
 *
 * Set by: the Python extension, which has its own copy of the library.
 */
#ifndef PAXSHM_LIB_SESSION_SIGNAL_HOOK_H
#define PAXSHM_LIB_SESSION_SIGNAL_HOOK_H

/* Returns whether the calling thread should return with -EINTR. If the hook is NULL, only EINTR ends a wait. */
extern bool (*signal_hook)(void);
/* Runs the postponed handlers for a wait that holds nothing and cannot be repeated. Returns whether it goes on. */
extern bool (*signal_resume_hook)(void);

static inline bool signal_is_pending(void)
{
	return signal_hook && signal_hook();
}

#endif
