/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher_lock: acquires and releases the lock for the watcher of `paxctl lock --pid`.
 *
 * Used by: watcher.c and unlock.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_LOCK_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_LOCK_H

#include "tools/paxctl/supervise/watcher_state.h"

/* Opens the session, acquires the lock, and sets `token`. Otherwise it prints why not, and returns the exit status. */
int watcher_lock_take(struct watcher *w);

/* Releases the lock, and sends the result to `paxctl unlock`, as watcher.h describes. */
[[noreturn]] void watcher_lock_release_and_exit(struct watcher *w, int connection);

/* Returns whether the process holds the lock, even without a watcher. */
bool process_holds_lock(paxshm_session *s, const char *key, pid_t pid);

#endif
