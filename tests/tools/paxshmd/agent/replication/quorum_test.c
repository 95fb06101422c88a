/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a pause of all hosts at once, as when a scheduler suspends a job. */
#include "tests/tools/paxshmd/leases_rig.h"

/* The followers read a heartbeat from before the pause. All leases must be renewed within one more heartbeat. */
Test(quorum, all_hosts_have_their_leases_again_as_soon_as_they_resume)
{
	ready(3, 64);
	uint16_t lead = leader();
	unsigned before = queue_end;

	while (queue_end == before) {
		now_ns += NS_PER_MS;
		step(&hosts[lead], (struct agent_event){ .kind = AGENT_TIME });
	}
	now_ns += 30 * host_lease_ns;
	deliver_all();
	pass(25); /* one heartbeat interval */
	for (uint16_t host = 1; host <= 3; host++)
		cr_assert_gt(tables(host)->deadline_boot_ns, now_ns + trusted() / 2, "host %u", host);
}

Test(quorum, so_have_the_observers_of_an_only_voter)
{
	n_voters = 1;
	ready(3, 64);
	for (unsigned pauses = 0; pauses < 2; pauses++) { /* twice, because one round could pass by chance */
		now_ns += 30 * host_lease_ns;
		pass(5);
		for (uint16_t host = 2; host <= 3; host++)
			cr_assert_gt(tables(host)->deadline_boot_ns, now_ns + trusted() / 2, "host %u", host);
	}
}

Test(quorum, a_pause_of_all_hosts_is_no_loss_of_the_quorum)
{
	ready(3, 64);
	uint32_t a = open_session(&hosts[1], 41), b = open_session(&hosts[2], 42);
	struct ring_completion owner = acquire(&hosts[1], a, PATH);

	request(&hosts[2], b, make_request(REQUEST_ACQUIRE, 1, PATH, REQUEST_RETURN));
	settle();
	now_ns += 30 * host_lease_ns;
	pass(2 * LEASE_MS);
	cr_assert(released(1, a, &owner));
	passes_until_granted(2, b, 0);
}
