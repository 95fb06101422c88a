/* SPDX-License-Identifier: Apache-2.0 */
#define HOSTS 4
#include "tests/tools/paxshmd/agent/replication/voters/era_rig.h"

static const struct era_view *view(uint16_t id)
{
	return &tables_names(hosts[id].memory.tables)->era;
}

TestSuite(era_view, .init = make_cluster_with_disks);

Test(era_view, programs_see_the_record_and_since_when)
{
	pass(100);
	cr_expect_eq(view(1)->record, 1);
	cr_expect_eq(view(1)->era, 0);
	cr_expect_gt(view(1)->since_ns, 0);
	cr_expect_lt(view(1)->since_ns, now_ns);
	cr_expect_eq(view(1)->opens_ns, 0);
}

Test(era_view, while_leases_run_out_programs_see_when_the_next_one_opens)
{
	uint64_t lost_ns = now_ns;

	disk_error = -ENOSPC;
	for (uint16_t id = 1; id <= 4; id++)
		power_off(id);
	for (uint16_t id = 1; id <= 4; id++)
		start(id);
	pass(100);
	cr_expect_eq(view(1)->record, -ENOSPC);
	cr_expect_eq(view(1)->opens_ns, lost_ns + hosts[1].config.leader_lease_ns + hosts[1].config.host_lease_ns);
	disk_error = 0;
	pass(4000);
	cr_expect_eq(view(1)->era, 1);
	cr_expect_gt(view(1)->since_ns, lost_ns);
	cr_expect_eq(view(1)->record, 1);
	cr_expect_eq(view(1)->opens_ns, 0);
}
