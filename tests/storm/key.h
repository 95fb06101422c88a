/* SPDX-License-Identifier: Apache-2.0 */
/* key: the keys of the storms' locks and names. */
#ifndef PAXSHM_TESTS_STORM_KEY_H
#define PAXSHM_TESTS_STORM_KEY_H

#include "tests/path_key.h"

/* The step gives even the first three keys different numbers of cells, and leaves the crew's semaphores and counters
 * short enough for a value. */
static inline struct path_key storm_key(unsigned number)
{
	return path_key(100 * number);
}

#endif
