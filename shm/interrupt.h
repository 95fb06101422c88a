/* SPDX-License-Identifier: Apache-2.0 */
/* interrupt: a futex wait that notes whether a signal handler has run meanwhile. */
#ifndef PAXSHM_SHM_INTERRUPT_H
#define PAXSHM_SHM_INTERRUPT_H

#include <errno.h>

#include "shm/sys.h"

/* Waits like sys_futex_wait(), and sets *interrupted to true if a signal handler ran. `interrupted` may be NULL. */
static inline int interrupt_futex_wait(const uint32_t *word, uint32_t value, uint64_t deadline_ns, bool *interrupted)
{
	errno = 0;
	int rc = sys_futex_wait(word, value, deadline_ns);

	if (interrupted && errno == EINTR)
		*interrupted = true;
	return rc;
}

#endif
