/* SPDX-License-Identifier: Apache-2.0 */
/* leases_rig: helpers for the tests of leases, on the cluster of agent_rig.h. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_LEASES_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_LEASES_RIG_H

#include "tests/tools/paxshmd/agent_rig.h"

#define LEASE_MS (host_lease_ns / NS_PER_MS)
#define PATH "/scratch/projects/climate/run-2041/output/checkpoints/ocean-model-state.nc"

/* Returns the bound on the drift between the hosts' clocks that the agents assume. */
static inline uint32_t drift(void)
{
	return drift_bound(hosts[1].config.drift_ppm);
}

/* Returns the part of a lease that its host relies on, after the allowance for drift. */
static inline uint64_t trusted(void)
{
	return paxos_less_drift(host_lease_ns, drift());
}

static inline struct tables *tables(uint16_t host)
{
	return hosts[host].memory.tables;
}

static inline uint16_t other_than(uint16_t a, uint16_t b)
{
	uint16_t i = 1;

	while (i == a || i == b)
		i++;
	return i;
}

/* Stops the host's agent without closing its links, so that the other hosts do not notice. */
static inline void freeze(uint16_t host)
{
	hosts[host].up = false;
}

static inline void thaw(uint16_t host)
{
	hosts[host].up = true;
	link_all(&hosts[host]);
	settle();
}

static inline void want(uint16_t host, uint32_t slot, const char *key)
{
	request(&hosts[host], slot, make_request(REQUEST_ACQUIRE, 1, key, 0));
	settle();
}

/* Advances the clock until the request is granted. Returns the milliseconds that this took. */
static inline uint64_t passes_until_granted(uint16_t host, uint32_t slot, uint64_t at_most)
{
	struct ring_completion c;

	for (uint64_t ms = 0; ms <= at_most; ms += 5) {
		if (answered(&hosts[host], slot, &c)) {
			cr_assert_eq(c.result, 0);
			return ms;
		}
		pass(5);
	}
	cr_assert_fail("no grant within %llu ms", (unsigned long long)at_most);
	return at_most;
}

static inline bool released(uint16_t host, uint32_t slot, const struct ring_completion *c)
{
	bool mine = let_go(&hosts[host], slot, c);

	settle();
	return mine;
}

#endif
