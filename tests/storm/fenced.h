/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fenced: one program on each host that relies on the fence. It stays inside a lock for longer than a lease, and writes
 * there without a token. It goes on writing if the lock is suspended or lost. A killed program is started again.
 *
 *   - No program goes on writing under the next holder. The fence may be late on a busy machine, so a few such writes
 *     are only counted.
 *   - No healthy program is killed: one that holds no lock, or whose host has not lost its locks.
 *
 * Call fenced_begin() after workload_begin().
 */
#ifndef PAXSHM_TESTS_STORM_FENCED_H
#define PAXSHM_TESTS_STORM_FENCED_H

#include "tests/storm/account.h"

void fenced_begin(struct account user, unsigned lease_ms);
/* Lets all programs release their locks and exit, prints their counts, and asserts the rules. Returns how many
 * were killed. */
unsigned fenced_end(void);

#endif
