/* SPDX-License-Identifier: Apache-2.0 */
/* lease: whether this host's grants, and what it has read from the tables, are still valid. Decided by memory and
 * clocks: the agent is not asked. After a pause, and in a pool, this module also waits for the lease's renewal. */
#ifndef PAXSHM_LIB_SESSION_LEASE_H
#define PAXSHM_LIB_SESSION_LEASE_H

#include "lib/session/session.h"
#include "shm/gate/lease_check.h"

/* Returns the safety margin to pass to lease_check(). */
static inline uint64_t lease_margin_of(const struct tables *t)
{
	return lease_margin_ns(atom_load_relaxed(&t->host_lease_ns));
}

/* Checks a grant that was made in this incarnation of the host. Returns 0 if it is valid, so that nobody else can hold
 * the lock; -ENETUNREACH while it is suspended because the lease was not renewed; or -ESTALE if it is lost for good. */
int lease_state(const struct paxshm_session *s, uint64_t incarnation);

/* The same; with `wait` it waits while the lease is suspended. Also -ENOTCONN, or as wait_limit_over(). */
int lease_await(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit, bool wait);

/* Returns as lease_state() or wait_limit_over(). If the lease expired during a pause of this host, which usually loses
 * no lock, it first waits for the renewal. It waits up to `pause_patience_ns`; after that, no call of the session waits
 * for the same renewal. It does not wait on a host that is cut off. The caller does not hold the mutex. */
int lease_await_after_pause(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit);

/* As lease_await_after_pause(), but it waits only in a pool, whose directory may be stalled. It waits until
 * `stall_patience_ns` after the lease expired, and stops if this job has failed to run the voter. */
int lease_await_in_pool(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit);

/* Whether the tables are recent enough to answer from. In most cases the agent's published second decides; all
 * clocks are read once in each second, as in lease_valid_at_once(), and when there is no agent. */
bool tables_fresh_by_clocks(struct paxshm_session *s);
static inline bool tables_fresh_at_once(const struct paxshm_session *s) /* false: tables_fresh_by_clocks() decides */
{
	uint64_t second = lease_second();

	return second < atom_load_acquire(&s->tables->fresh_s) && second == atom_load_relaxed(&s->agreed);
}
static inline bool tables_fresh(struct paxshm_session *s)
{
	return tables_fresh_at_once(s) || tables_fresh_by_clocks(s);
}

#endif
