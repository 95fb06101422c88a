/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plain_key: refuses `paxctl lock FILE` without --file where that would exclude fewer processes than flock(1).
 *
 * A relative path is a plain key, and must stay one: it is the same lock in every directory, before and after its file
 * exists, and its holder may also lock the file. So paxctl can only refuse it.
 *
 * Used by: lock_run.c and watcher.c.
 */
#ifndef PAXSHM_TOOLS_PAXCTL_SUPERVISE_PLAIN_KEY_H
#define PAXSHM_TOOLS_PAXCTL_SUPERVISE_PLAIN_KEY_H

#include "tools/paxctl/supervise/lock_options.h"

/* Returns whether one of the keys is refused in this session, and then says why. */
bool plain_key_is_refused(paxshm_session *s, const struct lock_options *options);

#endif
