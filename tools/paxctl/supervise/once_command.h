/* SPDX-License-Identifier: Apache-2.0 */
/*
 * once_command: runs one command as the work of an attempt (lib/once/once.h), in the guard. A guard that runs many
 * commands keeps its session, and takes these steps:
 *
 *	lock_run_begin(), and set foreground.has_many_commands
 *	open the session
 *	for each piece: paxshm_once_acquire(), once_command_run(), once_command_leave()
 *
 * The first command erases the strings of paxctl's command line (guard_rename()), so copy them before.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_ONCE_COMMAND_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_ONCE_COMMAND_H

#include "lib/once/once.h"
#include "tools/paxctl/supervise/lock_run.h"

enum once_command_result {
	ONCE_COMMAND_DONE,
	ONCE_COMMAND_FAILED,    /* `status` of the run says how the command has ended. */
	ONCE_COMMAND_UNMARKED,  /* It has exited with 0, but a message has said why the work is not done. */
	ONCE_COMMAND_LOST,      /* The lock is not known to have been held to the end. */
	ONCE_COMMAND_POSTPONED, /* paxctl was stopped before the command began. The lock is released: acquire again. */
};

struct once_outcome {
	enum once_command_result result;
	int exec_error;    /* This is the -errno with which the command could not be started, or 0. */
	bool is_signalled; /* paxctl itself was told to end, was warned of its time limit, or was killed. */
};

/* Runs options->argv, and concludes the attempt. `grant` is that of the acquire. It sets the key of `options`, and
 * keeps the lock. It exits only if it cannot fork, or cannot tie the lock to the command. */
struct once_outcome once_command_run(struct lock_run *r, struct lock_options *options, paxshm_once *once,
				     const struct paxshm_grant *grant);

/* Releases the lock, and prepares the guard for another command. Until then, signals act on paxctl as usual. The caller
 * still frees `once`. */
void once_command_leave(struct lock_run *r);

/* Prints why paxshm_once_look() has returned the error `rc`, and returns the exit status. */
int once_command_refuse(const paxshm_once *once, int rc);

#endif
