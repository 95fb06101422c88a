/* SPDX-License-Identifier: Apache-2.0 */
/*
 * locked_command: a name, or one or several locks, while a command runs under it: how it is acquired, until when it is surely held, and
 * what to say when it cannot be had. guard.c asks it for the command's deadline.
 *
 * Used by: lock.c and run_name.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCKED_COMMAND_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_LOCKED_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

#include "tools/paxctl/common/escape.h"
#include "tools/paxctl/supervise/guard.h"
#include "tools/paxctl/supervise/lease.h"
#include "tools/paxctl/supervise/lock_options.h"

struct locked_command {
	struct guard guard; /* first: guard.c passes it back to this file */
	struct lock_options *options;
	paxshm_session *s;
	paxshm_lock_handle *locks[LOCK_KEYS_MAX]; /* as lock_options_key() */
	struct paxshm_grant grants[LOCK_KEYS_MAX];
	unsigned n_locks;
	unsigned subject;                      /* the lock that messages are about: the one that was refused or lost */
	const char *key;                       /* its element of `keys` */
	char keys[LOCK_KEYS_MAX][ESCAPED_MAX]; /* copies, because the guard overwrites its command line */
	struct lease lease;                    /* as last read */
	bool lost, shows_foreground;
	bool is_abandoned;     /* the process exits without closing the session, which counts as a death */
	bool stopped_for_next; /* guard.stopping: only this program, not all who wait for the name */
	bool limits_output;    /* of the command: standard output is a file of output_open() */
};

void locked_command_init(struct locked_command *h, struct lock_options *options);
/* Opens its session, or says why not and ends the process, and the foreground process with it. */
void locked_command_open(struct locked_command *h);

/* Waits for it as the options say, and for a lease that leaves a command time to run. Lists of waiters show the
 * foreground process, which the user started, and not this process. Returns what the library returns. After an error
 * the caller ends the session: a release would take PAXSHM_OWNER_DIED from the next holder. */
int locked_command_acquire(struct locked_command *h, const struct foreground *f);
/* Says why locked_command_acquire() returned `rc`, and answers the exit status. */
int locked_command_refused(struct locked_command *h, int rc);

/* Checks all locks, releases them, or converts them to shared. Returns the worst result, and makes that lock the
 * subject. */
int locked_command_check(struct locked_command *h);
int locked_command_release(struct locked_command *h);
int locked_command_share(struct locked_command *h);
/* Sends the locked files to their NFS server, for locks that will end without a release. */
void locked_command_write_back(struct locked_command *h);

/* Ties session and lock to another process, too. Without pidfds (Linux before 5.3) they end with this process. */
int locked_command_adopt(struct locked_command *h, int pidfd);

/* As paxshm_name_report(), but returns -ECANCELED at `until_ms`: without a quorum no answer comes, and the guard must
 * end the program in time. */
int locked_command_report_until(struct locked_command *h, const struct paxshm_name_report *report, uint64_t until_ms);

/* Before a command may run; waits if the lease is short. False: the lock is lost already, or the lease is not renewed.
 * From here on guard_wait() may be called. */
bool locked_command_begin(struct locked_command *h, struct foreground *f);
/* After a command has ended by itself. If that was right after a pause, waits until it is known whether the lock was
 * held to the end. */
void locked_command_end(struct locked_command *h, struct foreground *f);

#endif
