/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher: a process in the background that keeps a name for a program that runs already. Its session adopts the
 * program, so the name lasts as long as the program does, even if the watcher is killed.
 *
 * The watcher listens at an abstract socket whose name follows from what others see of the name: a connection of
 * the same user or of root dismisses it.
 *
 * Used by: paxctl register and unregister.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_WATCHER_H

#include "tools/paxctl/common/paxctl.h"

struct watcher_plan {
	const struct common *common;
	const char *address; /* NULL: none */
	pid_t pid;
	int pidfd;
	bool kill;            /* the program ends before the lease does */
	uint64_t deadline_ns; /* until then the watcher waits for a name that is taken; 0: it does not wait */
};

/* Registers the program and, if that succeeds, writes its token to `ready` and goes on in the background. Until then it
 * ends with its parent. Returns an exit status; an error was said on standard error. */
int watcher_main(const struct watcher_plan *plan, int ready);

/* Tells the watcher of this host's program to give the name back. 0, -ESRCH: there is no such watcher, -errno. */
int watcher_dismiss(uint64_t history, const char *key, const struct paxshm_who *program);

#endif
