/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spawn: starts a program, and waits for a child. It runs none of the caller's code in the child and copies no memory,
 * so the library may use it in any program, threaded or large. A child that needs more preparation: fork.h.
 */
#ifndef PAXSHM_LIB_PROCESS_SPAWN_H
#define PAXSHM_LIB_PROCESS_SPAWN_H

#include <limits.h>
#include <sys/types.h>

#define FD_NULL INT_MIN /* in place of a descriptor: /dev/null */

enum spawn_detach {
	SPAWN_ATTACHED, /* in the caller's process group */
	SPAWN_OWN_GROUP,
	SPAWN_OWN_SESSION,
};

/* The child inherits whatever is left zero. */
struct spawn {
	const char *file; /* looked up in PATH unless it has a slash; NULL: argv[0] */
	const char *const *argv;
	char *const *envp;
	int in, out, err, fd3; /* become descriptors 0 to 3. Each is FD_NULL, or a descriptor above 2 */
	bool closes_others;    /* closes all other descriptors, even those that are not close-on-exec */
	bool resets_signals;   /* default actions, and none blocked */
	enum spawn_detach detach;
};

/* Returns the child's pid once the program is executed, or -errno. */
pid_t spawn(const struct spawn *s);

/* Waits until a child has ended, even if signals interrupt the wait. Returns its status as of waitpid(2), or -errno. */
int wait_for_child(pid_t pid);

/* Runs `function` in a child that shares the caller's memory but has a copy of its descriptor table, and waits for it.
 * The function may only make system calls. The program gets no SIGCHLD, and its wait(2) does not see the child.
 * Returns 0, or -errno if there can be no child. */
int call_in_child(void (*function)(const void *argument), const void *argument);

#endif
