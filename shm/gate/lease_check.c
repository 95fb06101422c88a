/* SPDX-License-Identifier: Apache-2.0 */
#include "shm/gate/lease_check.h"

#include "shm/sys.h"

bool lease_valid_by_boot(const struct tables *t)
{
	return sys_boot_ns() < atom_load_acquire(&t->deadline_boot_ns);
}

int lease_check_clocks(const struct tables *t, uint64_t incarnation, uint64_t margin_ns, uint64_t *agreed)
{
	uint64_t second = lease_second(), now_ns = lease_coarse_ns(CLOCK_MONOTONIC_COARSE);
	uint64_t gap_ns = atom_load_acquire(&t->clock_gap_ns);
	uint64_t deadline_ns = atom_load_acquire(&t->deadline_ns);
	int rc = lease_check(t, incarnation, margin_ns);

	if (rc == 0 &&
	    (deadline_ns == NEVER || lease_is_far(deadline_ns, gap_ns, margin_ns, now_ns, second * NS_PER_S)))
		atom_store_relaxed(agreed, second);
	return rc;
}
