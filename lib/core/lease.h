/* SPDX-License-Identifier: Apache-2.0 */
/* lease: whether this host's grants, and what it has read from the tables, are still valid. Decided by memory and
 * clocks: the agent is not asked. */
#ifndef PAXSHM_LIB_CORE_LEASE_H
#define PAXSHM_LIB_CORE_LEASE_H

#include "shm/gate/lease_check.h"
#include "lib/core/session.h"

/* For lease_check(). */
static inline uint64_t lease_margin_of(const struct tables *t)
{
	return lease_margin_ns(atom_load_relaxed(&t->host_lease_ns));
}

/* For a grant that was made in this incarnation of the host. 0: it is valid, nobody else can own the lock;
 * -ENETUNREACH: suspended, the lease was not renewed; -ESTALE: lost for good. */
int lease_state(const struct paxshm_session *s, uint64_t incarnation);

/* The same; with `wait` it waits while the lease is suspended. Also -ENOTCONN, or as wait_limit_over(). */
int lease_await(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit, bool wait);

/* As lease_state(). If the lease has ended during a pause of this host, which usually costs no lock, it waits for the
 * renewal: for `pause_patience_ns`, once for all calls of the session. It does not wait on a host that is cut off.
 * Also as wait_limit_over(). The caller does not hold the mutex. */
int lease_await_after_pause(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit);

/* As lease_await_after_pause(), but it waits only in a pool, whose directory may be blocked: until `stall_patience_ns`
 * after the end of the lease, and not if this job has failed to run the voter. */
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
