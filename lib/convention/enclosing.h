/* SPDX-License-Identifier: Apache-2.0 */
/*
 * enclosing: how paxctl lock tells its command, and all that the command starts, which locks enclose them. The library
 * reports these with a long wait, so that the agents find deadlocks of nested commands.
 *
 * The variable is a list of "1:HASH:TOKEN", outermost lock first, separated by spaces. 1 is the version of the item.
 * The name of a job's cluster precedes that job's locks, because their hashes and tokens may equal a pool's.
 */
#ifndef PAXSHM_LIB_CONVENTION_ENCLOSING_H
#define PAXSHM_LIB_CONVENTION_ENCLOSING_H

#include <inttypes.h>

#include "lib/base/base.h"

#define ENCLOSING_VARIABLE "PAXSHM_ENCLOSING"
#define ENCLOSING_PRINT "1:%" PRIx64 ":%" PRIu64
#define ENCLOSING_ITEM_BYTES sizeof(" 1:ffffffffffffffff:18446744073709551615")

/* Identifies a lock by its space and key. The space is included because two spaces may issue the same token for the
 * same key. */
static inline uint64_t enclosing_hash(const char *space, const void *key, size_t len)
{
	return hash_bytes(hash_bytes(0, space, strlen(space)), key, len);
}

/* Reads the next item at *at, which may be NULL, and skips those that it does not understand. Returns false if none is
 * left. */
bool enclosing_next(const char **at, uint64_t *ret_hash, uint64_t *ret_token);

#endif
