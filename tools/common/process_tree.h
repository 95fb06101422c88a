/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_tree: defines what belongs to the program of `paxctl lock` and `paxctl run`, and when it ends.
 *
 * A program is the command and all its descendants. The guard is their subreaper (PR_SET_CHILD_SUBREAPER), so they are
 * exactly the descendants of the guard, whatever they do with sessions and process groups. What `paxctl ensure` and
 * `paxctl register` start in the background belongs to its own name and is left out (lib/process/process_role.h).
 *
 * A process that forks while it is signalled may leave a child without the signal. To end all of them, repeat
 * process_tree_signal() until the tree is empty.
 */
#ifndef PAXSHM_TOOLS_COMMON_PROCESS_TREE_H
#define PAXSHM_TOOLS_COMMON_PROCESS_TREE_H

#include <stddef.h>
#include <sys/types.h>

#include "lib/process/children.h"
#include "tools/common/process_pause.h"

/* How the command ended. */
struct command_end {
	int status;        /* as of waitpid() */
	bool under_name;   /* the command ran under a name; false: under a lock */
	bool asked_to_end; /* by a signal to paxctl, by paxctl stop, or because the lease ends */
	bool hung_up;      /* paxctl got SIGHUP or SIGALRM, which can end a job, but have other uses, too */
};

enum process_tree_fate {
	PROCESS_TREE_ENDS,      /* the other processes are ended before the lock or name is free */
	PROCESS_TREE_CONTINUES, /* they keep the name until the last one ends */
	PROCESS_TREE_DETACHES,  /* they run on, and only the heirs of the command keep the lock */
};

/* Decides what happens to the descendants that are still running when the command has ended. */
enum process_tree_fate process_tree_fate(const struct command_end *end);

/* Makes this process the root: orphaned descendants become its children from now on. */
void process_tree_init(void);
/* Leaves all processes out of the tree that are older than the newest child. */
void process_tree_begin_with_newest(void);
/* Calls `visit` for each process of the tree, parents first, with its pid in /proc. */
void process_tree_visit(children_visit_fn *visit, void *context);
/* Sends a signal to all processes of the tree, parents first, and continues those that are stopped. */
void process_tree_signal(int sig);
/* True if no process is left. A child that has ended counts until the caller has waited for it. */
bool process_tree_is_empty(void);
/* Returns the running child that this process has had for the longest time, or 0. */
pid_t process_tree_first(void);
/* Kills all processes and waits until none is left, however long one of them hangs in the kernel. */
void process_tree_kill(void);

/* Whether the process of process_tree_first() is stopped. */
bool process_tree_is_stopped(void);

#endif
