/* SPDX-License-Identifier: Apache-2.0 */
/*
 * held: a lock or a name while a command runs under it: how it is acquired, until when it is surely held, and what to
 * say when it cannot be had. guard.c asks it for the command's deadline.
 *
 * Who may enter: lock.c and run.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_HELD_H
#define PAXSHM_TOOLS_PAXCTL_HELD_H

#include <stdbool.h>
#include <stdint.h>

#include "escape.h"
#include "guard.h"
#include "lock_options.h"

struct held {
	struct guard guard; /* first: guard.c passes it back to this file */
	struct lock_options *options;
	paxshm_session *s;
	paxshm_lock_handle *lock;
	struct paxshm_grant grant;
	char key[ESCAPED_MAX];
	uint64_t until_ms; /* end of the host's lease, as last read, less the time for killing */
	bool lost, shows_front;
	bool stopped_for_next; /* guard.stopping: only this program, not all who wait for the name */
	bool limits_output;    /* of the command: standard output is a file of output_open() */
};

void held_init(struct held *h, struct lock_options *options);
/* Opens its session, or says why not and ends the process, and the front with it. */
void held_open(struct held *h);

/* Waits for it, as the options say. Lists of waiters show the front, which the user started, and not this process.
 * Returns what the library returns. */
int held_acquire(struct held *h, const struct front *f);
/* Says why held_acquire() returned `rc`, and answers the exit status. */
int held_refused(struct held *h, int rc);

/* Ties session and lock to another process, too. Without pidfds (Linux before 5.3) they end with this process. */
int held_adopt(struct held *h, int pidfd);

/* As paxshm_name_report(), but returns -ECANCELED at `until_ms`: without a quorum no answer comes, and the guard must
 * end the program in time. */
int held_report_until(struct held *h, const struct paxshm_name_report *report, uint64_t until_ms);

/* Before a command may run: false if the lock is lost already. From here on guard_wait() may be called. */
bool held_begin(struct held *h);

#endif
