/* SPDX-License-Identifier: Apache-2.0 */
/* key: the keys of the storms' locks and names. */
#ifndef PAXSHM_TESTS_STORM_KEY_H
#define PAXSHM_TESTS_STORM_KEY_H

#include "tests/path_key.h"

/* Returns key number `number`. The factor 100 gives the first three keys different lengths in the lock table's cells.
 * It also keeps the keys of semaphores and counters short enough to leave space for a value. */
static inline struct path_key storm_key(unsigned number)
{
	return path_key(100 * number);
}

#endif
