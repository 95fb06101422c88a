/* SPDX-License-Identifier: Apache-2.0 */
/*
 * missing_holder: the wait for a lock or a name whose holders are all missing (silent_host.h). Used by: lock.c,
 * name_ensure.c and name_find.c.
 *
 * A pool's leases elapse only while a job uses the pool. If every job gave up at once, a killed holder would keep its
 * lock or name for hundreds of runs. So a new session waits until a holder has answered or all have lost their leases.
 * An older session does not wait, because the leases have elapsed while it was open.
 *
 * The wait only delays an answer, so it cannot affect exclusion.
 */
#ifndef PAXSHM_LIB_SESSION_MISSING_HOLDER_H
#define PAXSHM_LIB_SESSION_MISSING_HOLDER_H

#include "lib/session/session.h"

/* Returns whether missing_holder_outwait() would wait. */
bool missing_holder_blocks(const struct paxshm_session *s, bool is_name, const void *key, uint32_t len);

/* Returns whether the lock's newest holder is spared. The voter then needs a few writes to free it for a waiter. */
bool missing_holder_is_spared(const struct paxshm_session *s, const void *key, uint32_t len);

/* Returns 1 after a wait, 0 if there is nothing to wait for, or an error of wait_limit_over(). */
int missing_holder_outwait(struct paxshm_session *s, bool is_name, const void *key, uint32_t len,
			   struct wait_limit wait_limit);

#endif
