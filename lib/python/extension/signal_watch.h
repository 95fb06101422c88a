/* SPDX-License-Identifier: Apache-2.0 */
/*
 * signal_watch: tells a wait of the main thread that Python has a signal handler to run (lib/session/signal_hook.h).
 *
 * The handler must not run inside the wait, because it may want the same lock. A wait that returned periodically to
 * check would lose its position in the queue. And Python reveals a pending handler in only one way: it writes a byte to
 * the descriptor of signal.set_wakeup_fd(). So during a wait that descriptor is a pipe of ours. The bytes then go on to
 * the program's own descriptor, from which asyncio reads its signals.
 */
#ifndef PAXSHM_LIB_PYTHON_EXTENSION_SIGNAL_WATCH_H
#define PAXSHM_LIB_PYTHON_EXTENSION_SIGNAL_WATCH_H

#include "lib/python/extension/convert.h"

/* Returns 0, or -1 with an exception. */
int signal_watch_init(void);

/* Runs the pending handlers, and watches for further signals. Returns false with the exception of a handler. */
bool signal_watch_begin(void);

/* Ends the watch. It preserves a pending exception, and runs no handler. */
void signal_watch_end(void);

/* Whether the calling thread watches. This and the next function need no GIL. */
bool signal_watch_is_on(void);
bool signal_watch_has_fired(void);

/* Resets the watch in a forked child, because the parent's main thread may have been watching. */
void signal_watch_after_fork(void);

/* Runs `statement`, which sets `rc`, and repeats it after each signal whose handler raises no exception (PEP 475). */
#define WATCHING_SIGNALS(rc, statement) \
	do { \
		bool is_nested = signal_watch_is_on(); \
		for ((rc) = -EINTR; (rc) == -EINTR && !PyErr_Occurred() && signal_watch_begin();) \
			statement; \
		if (!is_nested) \
			signal_watch_end(); \
	} while (0)

#endif
