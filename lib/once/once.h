/* SPDX-License-Identifier: Apache-2.0 */
/*
 * once: the part of paxshm_once_end() that precedes its check of the lock.
 *
 * Used by: the Python package, which waits for the lease itself, and must do so after the sync.
 */
#ifndef PAXSHM_LIB_ONCE_ONCE_H
#define PAXSHM_LIB_ONCE_ONCE_H

#include "lib/paxshm.h"

/* Syncs the output of finished work. paxshm_once_end() does not repeat that, and reports a write error. */
void once_sync(paxshm_once *once);
/* Returns the session that holds the file's lock, whose lease counts. */
paxshm_session *once_session(const paxshm_once *once);

#endif
