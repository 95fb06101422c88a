/* SPDX-License-Identifier: Apache-2.0 */
#include "lib/core/lease.h"

#include "shm/interrupt.h"

#define NAP_NS NS_PER_MS

int lease_state(const struct paxshm_session *s, uint64_t incarnation)
{
	const struct tables *t = s->tables;

	return session_ended(s) ? -ESTALE : lease_check(t, incarnation, lease_margin_of(t));
}

int lease_await(struct paxshm_session *s, uint64_t incarnation, struct wait_limit wait_limit, bool wait)
{
	int rc;

	while ((rc = lease_state(s, incarnation)) == -ENETUNREACH && wait) {
		static const uint32_t never_rung;
		int over = wait_limit_over(wait_limit);

		if (over)
			return over;
		if (session_poll_ended(s))
			return -ENOTCONN;
		interrupt_futex_wait(&never_rung, 0, sys_now_ns() + NAP_NS, wait_limit.interrupted);
	}
	return rc;
}

/* The lease ends no earlier than the tables that came with its renewal grow old, and unlike CLOCK_MONOTONIC it goes
 * on while the machine is suspended: hence both checks. */
bool tables_fresh_by_clocks(struct paxshm_session *s)
{
	const struct tables *t = s->tables;
	uint64_t incarnation = atom_load_acquire(&t->incarnation);

	return atom_load_acquire(&t->quorum) &&
	       lease_check_clocks(t, incarnation, lease_margin_of(t), &s->agreed) == 0 &&
	       lease_coarse_ns(CLOCK_MONOTONIC_COARSE) < lease_old_ns(t);
}
