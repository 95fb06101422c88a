/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_warm: the uncontended acquire and release of a file's lock, which make no system call. They serve a file whose
 * two keys this host has, and which needs neither a link key nor byte-range locks. file_sequence.h does everything
 * else, and opens this path until the end of the period.
 *
 * Used by: lock.h, for a handle with `is_file` that is not busy.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_WARM_H
#define PAXSHM_LIB_FILE_LOCK_FILE_WARM_H

#include "lib/key/local_lock.h"

/* Returns as local_lock_acquire(). */
enum local_lock file_warm_acquire(struct paxshm_lock_handle *l, uint32_t mode, struct paxshm_grant *grant);

/* Returns as local_lock_release(). The caller has entered the bias, and the depth is 1. */
bool file_warm_release(struct paxshm_lock_handle *l);

#endif
