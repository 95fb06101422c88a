/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher: a process in the background that keeps a name or a lock for a program that runs already. Its session adopts
 * the program, so the name or lock lasts as long as the program does, even if the watcher is killed.
 *
 * A connection to its socket (watcher_socket.h) dismisses the watcher. For a lock, the last byte of its answer is the
 * exit status of `paxctl unlock`, and the connection closes when the watcher has left its pool.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_H

#include "tools/paxctl/supervise/lock_options.h"

/* This byte precedes the status if the host was cut off, so that the lock only may have been lost. */
#define WATCHER_IS_UNSURE 0xffu

struct watcher_plan {
	const char *command;         /* for messages */
	const struct common *common; /* has the key */
	struct lock_options *lock;   /* NULL: the key is a name */
	const char *address;         /* of a name; NULL: none */
	pid_t pid;
	pid_t caller;         /* of paxctl register, as /proc shows it */
	int pidfd;            /* set by watcher_start() */
	bool kill;            /* the program does not outlive its name or lock */
	uint64_t deadline_ns; /* until then the watcher waits for a name that is taken; 0: it does not wait */
};

/* Starts a watcher, and waits until it has the name or lock. Returns an exit status; errors are printed on standard
 * error. The caller has closed the descriptors that the watcher must not keep. */
int watcher_start(struct watcher_plan *plan, uint64_t *ret_token);

/* The watcher itself. It writes the token to `ready` and goes on in the background. Until then it ends with its
 * parent. */
int watcher_main(const struct watcher_plan *plan, int ready);

#endif
