/* SPDX-License-Identifier: Apache-2.0 */
/*
 * directory_hold: lets the owner of a directory lock it, and so clean it, while the quota has no room for a shared lock
 * file. The owner then takes a byte-range lock on the directory itself, and all other holders of that directory test
 * it. Like flock(2) on a directory, this reaches only one node of NFS or Lustre. It does not conflict with flock(2).
 *
 * Used by: range_lock.c.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_HIDDEN_DIRECTORY_HOLD_H
#define PAXSHM_LIB_FILE_LOCK_HIDDEN_DIRECTORY_HOLD_H

#include "lib/file_lock/hidden/lock_file.h"

/* Returns 0, -EBUSY if another service has such a hold, or another -errno. Whatever it returns, it sets *ret to NULL or
 * to a hold for lock_file_release(). */
int directory_hold_take(const struct range_request *request, struct range_hold **ret);

/* Returns whether another service has such a hold. */
bool directory_hold_is_taken(const struct range_request *request);

#endif
