/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watcher: a process in the background that keeps a name for a program that runs already. Its session adopts the
 * program, so the name lasts as long as the program does, even if the watcher is killed.
 *
 * The watcher listens on an abstract socket whose address is derived from the name's published key, pid and token. A
 * connection from the same user or from root dismisses the watcher: it releases the name and exits.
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
 * ends with its parent. Returns an exit status; errors are printed on standard error. */
int watcher_main(const struct watcher_plan *plan, int ready);

/* Tells the watcher of a program on this host to release the name. Returns 0, -ESRCH if there is no such watcher, or
 * another -errno. */
int watcher_dismiss(uint64_t history, const char *key, const struct paxshm_who *program);

#endif
