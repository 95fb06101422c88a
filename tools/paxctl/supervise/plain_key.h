/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plain_key: makes `paxctl lock FILE` without --file exclude other jobs, or refuses it where nothing can.
 *
 * A relative path is a plain key, and must stay one: it is the same lock in every directory, before and after its file
 * exists, and its holder may also lock the file. But a job's plain keys are its own. So the holder of one that names a
 * file also takes its twin, which is the same key in the session that serves the job's files.
 *
 * The command does not learn of a twin's PAXSHM_OWNER_DIED. So a twin is released with paxshm_lock_undo(), which keeps
 * that flag for the next holder outside the job.
 *
 * Used by: lock_run.c and watcher_lock.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_PLAIN_KEY_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_PLAIN_KEY_H

#include "tools/paxctl/supervise/lock_options.h"

struct twin {
	paxshm_session *s;          /* This is the job's session, or is closed with that. */
	paxshm_lock_handle *handle; /* This is NULL if the key needs no twin. */
	char key[PAXSHM_KEY_MAX + 1];
};

/* Prepares the twin of key number `i`. The caller acquires both in one paxshm_lock_many(). The time that it takes to
 * join the pool is added to the options' deadline. Returns 0, or prints the cause and returns an exit status. */
int plain_key_prepare(paxshm_session *s, struct lock_options *options, unsigned i, struct twin *ret);

#endif
