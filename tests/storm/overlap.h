/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overlap: checks keys that several programs may hold at once: permits, shared locks, conversions, and their values. A
 * turn certainly held its key from the return of its acquire until history_held_until(). Only these intervals are
 * compared, so missing knowledge can hide a violation, but never causes a false alarm. The rules are:
 *
 *   limit    No more permits are held at once than their limit. Each has its own number, below the limit.
 *   modes    Concurrent holders are all shared, and have the same limit or none. A turn is exclusive until it calls
 *            the conversion and shared afterwards, so a writer in between overlaps with it.
 *   tokens   An exclusive token is greater than all earlier ones. A permit's token is greater than earlier exclusive
 *            ones, and than those of earlier permits with its number.
 *   values   A writer stores its token. A holder reads the last acknowledged write of its era or a later one, and
 *            none of another era.
 *
 * The checker is a pure function of the caller's array.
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
	enum overlap_fault fault; /* the first violation that was found */
	char text[1024];          /* describes that violation and the acquires involved */
	size_t permits, filled;   /* filled: permits that brought their semaphore to its limit */
	size_t conversions, values;
};

/* Checks the recorded acquires, and sorts them in place. With `leases`, a living holder can lose its lock. */
struct overlap_verdict overlap_judge(struct history_turn *turns, size_t n, bool leases);

#endif
