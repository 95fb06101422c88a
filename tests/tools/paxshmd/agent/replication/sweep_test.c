/* SPDX-License-Identifier: Apache-2.0 */
/* Tests sweep: how the leader frees what several ended incarnations have held. */
#define HOSTS 9
#include "tests/tools/paxshmd/leases_rig.h"

#include "shm/state/host_table.h"

#define VOTERS 3u

static bool is_swept(uint16_t lead, uint16_t host)
{
	return !host_table_alive(tables(lead), host) && tables_host(tables(lead), host)->sweep == HOST_SWEPT;
}

Test(sweep, hosts_that_end_together_share_their_slots)
{
	enum { LOCKS = 256 }; /* four times as many as one SWEEP frees */
	char key[16];

	n_voters = VOTERS;
	n_claims = 2 * LOCKS;
	ready(HOSTS, HOSTS * LOCKS);
	uint16_t lead = leader();

	for (uint16_t host = VOTERS + 1; host <= HOSTS; host++) {
		uint32_t session = open_session(&hosts[host], 40 + host);

		for (unsigned i = 0; i < LOCKS; i++) {
			snprintf(key, sizeof(key), "key-%u-%u", host, i);
			acquire(&hosts[host], session, key);
		}
	}
	uint64_t before = tables(lead)->agreed.applied;

	for (uint16_t host = VOTERS + 1; host <= HOSTS; host++)
		freeze(host);
	pass(LEASE_MS + 300);
	for (uint16_t host = VOTERS + 1; host <= HOSTS; host++)
		cr_assert(is_swept(lead, host));
	/* The SWEEPs alone would take more, if each had its own slot. */
	cr_assert_lt(tables(lead)->agreed.applied - before, (HOSTS - VOTERS) * 4, "%u slots",
		     (unsigned)(tables(lead)->agreed.applied - before));
}
