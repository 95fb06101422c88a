/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_run: the steps that run a command under a lock, in their order. tools/README.md describes the processes.
 * A step that fails prints the cause and exits, so no step returns an error. Used by: lock.c and once.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCK_RUN_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCK_RUN_H

#include "tools/paxctl/supervise/locked_command.h"

struct lock_run {
	struct locked_command held;   /* This has the session, the locks and the guard's state. */
	struct foreground foreground; /* This is the process that the caller started. */
	struct child command, shared; /* These wait to run CMD, and the line of --then-shared. */
	paxshm_once *once;            /* The command is the work of this attempt, or it is NULL. */
	paxshm_session *queue;        /* This holds the job's own lock of `once` (ONCE_QUEUE), or is NULL. */
	uint64_t begin_ms;            /* The wait for the lock began then. */
	int status;                   /* paxctl will end with this status of waitpid(), normally the command's. */
};

/* Joins the pool, and forks the guard. It returns only in the guard. `r` is zeroed, and best static: on the stack,
 * each of its many pages would be touched. */
void lock_run_begin(struct lock_run *r, struct lock_options *options);
/* Makes a handle for each key, in `s` or else in a new session. */
void lock_run_open(struct lock_run *r, struct lock_options *options, paxshm_session *s);
void lock_run_acquire(struct lock_run *r);
/* Forks the command, and ties the lock to it. No command may run while the foreground process is stopped. This then
 * releases the lock, waits until that process continues, and returns false, so the caller must acquire again. */
bool lock_run_tie(struct lock_run *r);
/* Runs `command` or `shared`. Returns whether it has exited with 0, undisturbed and under the lock. */
bool lock_run_command(struct lock_run *r, struct child *child);
/* Releases the lock, or lets it end with the session. Returns as locked_command_check(). */
int lock_run_release(struct lock_run *r);
/* Releases the lock, and ends as the command did, or with EXIT_LOST. */
[[noreturn]] void lock_run_end(struct lock_run *r);

/* Closes the session, and exits with the status `failure`. If that is 0, the process ends as `status` says. */
[[noreturn]] void lock_run_exit(struct lock_run *r, int failure);
/* Follows a wait for the command's descendants, or for a sync. If paxctl was asked to terminate meanwhile, `status`
 * becomes that signal; otherwise a shell would continue its loop. */
void lock_run_heed_signals(struct lock_run *r);

#endif
