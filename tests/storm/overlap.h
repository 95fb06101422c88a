/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overlap: judges keys that several programs may hold at once: permits, shared locks, conversions, and the values
 * beside them. A turn surely held its key from the return of its acquire until history_held_until(). Only these
 * intervals are compared, so a turn of which less is known can hide a fault, but never cause a false alarm.
 *
 *   limit    No more permits are held at once than their limit. Each has its own number, below the limit.
 *   modes    Holders at one time are all shared, and have one limit or none. A turn is exclusive until it calls the
 *            conversion and shared afterwards, so a writer in between overlaps with it.
 *   tokens   An exclusive token is greater than all earlier ones. That of a permit is greater than earlier exclusive
 *            ones, and than those of earlier permits with its number.
 *   values   A writer stores its token. A holder reads the last acknowledged write of its era or a later one, and none
 *            of another era.
 *
 * Used by: the storm and its tests. No clock, no file; the caller's memory.
 */
#ifndef PAXSHM_TESTS_STORM_OVERLAP_H
#define PAXSHM_TESTS_STORM_OVERLAP_H

#include "tests/storm/history.h"

enum overlap_fault {
	OVERLAP_NONE = 0,
	OVERLAP_TOO_MANY,
	OVERLAP_NUMBER_TOO_HIGH,
	OVERLAP_NUMBER_TWICE,
	OVERLAP_EXCLUSIVE,
	OVERLAP_LIMITS_DIFFER,
	OVERLAP_TOKEN_FELL,
	OVERLAP_VALUE_LOST,
	OVERLAP_VALUE_FOREIGN,
};

struct overlap_verdict {
	enum overlap_fault fault; /* the first that was found */
	char text[1024];          /* that fault, with its turns */
	size_t permits, filled;   /* filled: permits that brought their semaphore to its limit */
	size_t conversions, values;
};

/* Sorts the turns. `leases` is that of history_judge(). */
struct overlap_verdict overlap_judge(struct history_turn *turns, size_t n, bool leases);

#endif
