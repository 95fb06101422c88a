/* SPDX-License-Identifier: Apache-2.0 */
#define HOSTS 3
#include "tests/tools/paxshmd/agent/replication/voters/era_rig.h"

#include "tools/paxshmd/agent/replication/replication.h"

static void lose_memory(uint16_t id)
{
	power_off(id);
	lose_links(id);
}

/* Lets all voters begin era 1. Then voter 3 loses its memory again, and finds `era_on_disk` in its era file. */
static void restart_third(uint32_t era_on_disk)
{
	keeps_records = true;
	n_voters = 3;
	ready(3, 16);
	for (uint16_t id = 1; id <= 3; id++)
		lose_memory(id);
	for (uint16_t id = 1; id <= 3; id++)
		start(id);
	pass(3000);
	for (uint16_t id = 1; id <= 3; id++)
		cr_assert(votes(id));
	cr_assert_eq(hosts[3].record.era, 1);
	lose_memory(3);
	hosts[3].config.record.era = era_on_disk;
	listen_for = "event=record.old";
	start(3);
	settle();
	cr_assert_not(votes(3), "its former state had this vote");
	pass(3000);
	cr_assert(votes(3), "the others gave it back");
}

Test(stale_era_file, a_voter_with_an_old_record_is_told)
{
	restart_third(0);
	cr_assert_gt(hosts[3].heard, 0);
}

Test(stale_era_file, one_whose_record_is_right_has_nothing_to_say)
{
	restart_third(1);
	cr_assert_eq(hosts[3].heard, 0);
}
