/* SPDX-License-Identifier: Apache-2.0 */
/* tree: runs a command and tracks all its descendants. Guards detach themselves, and those of permanent names wait for
 * an agent for ever. So each command runs below a reaper (PR_SET_CHILD_SUBREAPER), which kills all its descendants on
 * request or when the test ends. Call rig_start() first. */
#ifndef PAXSHM_TESTS_STORM_TREE_H
#define PAXSHM_TESTS_STORM_TREE_H

#include "tests/storm/account.h"
#include "tools/paxcluster/process.h"

/* A zeroed tree is empty. */
struct tree {
	struct process reaper;
	struct tree_report *report;
};

/* Starts a command in an empty tree. `log` and `argv` mean the same as in account_exec(). */
void tree_start(struct tree *t, struct account who, const char *log, const char *const argv[]);
struct process tree_command(const struct tree *t); /* the pid is 0 once the command has ended */
int tree_wait(const struct tree *t);               /* waits for the command alone; returns its wait status */
bool tree_is_empty(struct tree *t);
bool tree_has(const struct tree *t, pid_t pid);
void tree_print(const struct tree *t);
/* Kills every process of the tree, and returns when none is left. */
void tree_kill(struct tree *t);

#endif
