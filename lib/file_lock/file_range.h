/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_range: the byte-range locks of a handle, which exclude the holders in other lock services. Apart from
 * handle_free(), the library calls hidden/range_lock.h and hidden/pool_file.h only here. No call waits for a holder.
 *
 * Used by: file_sequence.c, file_exclusion.c, convert.c, and the close of a session.
 */
#ifndef PAXSHM_LIB_FILE_LOCK_FILE_RANGE_H
#define PAXSHM_LIB_FILE_LOCK_FILE_RANGE_H

#include "lib/key/handle.h"

/* Two services that try at once may both be refused. So only this many refusals in a row, which take about 50 ms, show
 * that another service holds the file. */
#define FILE_RANGE_REFUSALS 6u

/* A flag of an acquire: the call has already waited for its turn, and yields to nobody. */
#define FILE_HAS_WAITED (1u << 24)

/* Takes the byte-range locks, if the file needs any, for a handle that has the file's keys. Returns 0, -EBUSY if
 * another service is in the way, or the error that ends the acquire. */
int file_range_try(struct paxshm_lock_handle *l, const struct paxshm_acquire *how);

/* Returns whether file_range_try() would still return -EBUSY, for a handle that has given its keys back. */
bool file_range_is_busy(const struct paxshm_lock_handle *l, const struct paxshm_acquire *how);

/* Returns the pause that follows so many refusals. */
uint64_t file_range_pause_ns(uint32_t refusals);

/* Replaces the byte-range locks with new ones in the handle's mode. After an error, the old ones stay. */
int file_range_renew(struct paxshm_lock_handle *l, bool has_converted);

/* Releases the byte-range locks, and the mark of a wait. Returns false if they were lost. */
bool file_range_release(const struct paxshm_lock_handle *l);

#endif
