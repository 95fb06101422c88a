/* SPDX-License-Identifier: Apache-2.0 */
/*
 * enclosing: adds the locks of paxctl lock to those that enclose its command (lib/convention/enclosing.h).
 *
 * Used by: lock_run.c and plain_key.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_ENCLOSING_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_ENCLOSING_H

#include "tools/paxctl/supervise/locked_command.h"

/* Appends the held locks to ENCLOSING_VARIABLE in this process. Call it after the locks are acquired and before the
 * command is forked. */
void enclosing_export(const struct locked_command *h);

/* Returns whether a paxctl lock that encloses the whole job still holds the key in the cluster of `files`. */
bool enclosing_holds_around_job(paxshm_session *job, paxshm_session *files, const char *key);

#endif
