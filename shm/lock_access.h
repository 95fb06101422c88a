/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_access: how a lock is held or wanted, and whether a request fits with the holders. The replicated tables, the
 * agent and the library all decide that with lock_fits().
 *
 * A semaphore is a shared lock with a limit. Each of its holders has a permit, whose number is part of its token
 * (token.h).
 *
 * Pure.
 */
#ifndef PAXSHM_SHM_LOCK_ACCESS_H
#define PAXSHM_SHM_LOCK_ACCESS_H

#include "shm/token.h"

#define PERMITS_MAX 1023u /* = PAXSHM_PERMITS_MAX */

struct lock_access {
	uint8_t mode;   /* LOCK_MODE_; 0: nobody holds the lock */
	uint16_t limit; /* of a semaphore; 0: none */
};

static inline bool lock_access_valid(uint32_t mode, uint64_t limit)
{
	return mode == LOCK_MODE_PR ? limit <= PERMITS_MAX : mode == LOCK_MODE_EX && !limit;
}

static inline bool lock_access_equal(struct lock_access a, struct lock_access b)
{
	return a.mode == b.mode && a.limit == b.limit;
}

/* Whether a request can be granted beside the holders of a lock. `holders` counts against the limit of a semaphore. An
 * agent passes 0 for its own processes, because only the cluster can count permits. */
static inline bool lock_fits(struct lock_access held, uint32_t holders, struct lock_access wanted)
{
	if (!held.mode)
		return true;
	return held.mode == LOCK_MODE_PR && lock_access_equal(held, wanted) && (!held.limit || holders < held.limit);
}

/* ---- in the lock table ---- */

static inline uint16_t lock_value_limit(const struct lock_value *v)
{
	return v->mode == LOCK_MODE_PR ? (uint16_t)v->limit : 0;
}

static inline bool lock_value_fits(const struct lock_value *v, struct lock_access wanted)
{
	return lock_fits((struct lock_access){ v->mode, lock_value_limit(v) }, v->holders, wanted);
}

/* Returns the access that an entry of a wait queue asks for. */
static inline struct lock_access lock_wait_access(const struct table_wait *w)
{
	return (struct lock_access){ w->mode, (uint16_t)w->limit };
}

#endif
