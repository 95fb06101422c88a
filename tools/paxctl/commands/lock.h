/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock: runs a command under a lock.
 *
 * Used by: once.c, which adds steps before and after the command.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_COMMANDS_LOCK_H
#define PAXSHM_TOOLS_PAXCTL_COMMANDS_LOCK_H

#include "tools/paxctl/supervise/locked_command.h"

#define LOCK_GOES_ON (-1)

/* All run in the guard, under the lock. */
struct lock_steps {
	int (*before)(struct locked_command *held); /* returns LOCK_GOES_ON, or the exit status */
	void (*sync)(void);                         /* follows a success, before the lock's last check */
	int (*after_success)(bool was_cut_short);   /* returns the exit status */
	void (*after_failure)(void);
	unsigned linger_s; /* how long the lock waits for processes that the command left */
};

/* `steps` may be NULL. Returns an exit status, or ends the process as the command ended. */
int lock_and_run(struct lock_options *options, const struct lock_steps *steps);

#endif
