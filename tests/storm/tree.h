/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tree: a command and all that it leaves behind. Minders detach themselves, and those of permanent names wait for an
 * agent for ever. So each command runs below a reaper (PR_SET_CHILD_SUBREAPER), which kills all its descendants when it
 * is told to, or when the test ends. Under a started rig; asserts.
 */
#ifndef PAXSHM_TESTS_STORM_TREE_H
#define PAXSHM_TESTS_STORM_TREE_H

#include "tests/storm/account.h"
#include "tools/paxcluster/process.h"

/* Zeroed: empty. */
struct tree {
	struct process reaper;
	struct tree_report *report;
};

/* `log` and `argv` as for account_exec(). The tree must be empty. */
void tree_start(struct tree *t, struct account who, const char *log, const char *const argv[]);
struct process tree_command(const struct tree *t); /* pid 0: it has ended */
int tree_wait(const struct tree *t);               /* for the command alone; its status as of waitpid() */
bool tree_is_empty(struct tree *t);
bool tree_has(const struct tree *t, pid_t pid);
void tree_print(const struct tree *t);
/* SIGKILL to every process; returns when none is left. */
void tree_kill(struct tree *t);

#endif
