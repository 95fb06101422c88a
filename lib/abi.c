/* SPDX-License-Identifier: Apache-2.0 */
/*
 * abi: the released sizes of the public structures. Most calls refuse a structure that is smaller than theirs, so a
 * new field would break every compiled program. CONTRIBUTING.md shows how to add a field.
 */
#include "lib/paxshm.h"

#define RELEASED(name, bytes) \
	static_assert(sizeof(void *) != 8 || sizeof(struct name) == (bytes), "linked programs pass the released " \
									     "size")

RELEASED(paxshm_who, 120);
RELEASED(paxshm_options, 64);
RELEASED(paxshm_space_info, 152);
RELEASED(paxshm_group, 48);
RELEASED(paxshm_acquire, 24);
RELEASED(paxshm_grant, 168);
RELEASED(paxshm_inputs, 24);
RELEASED(paxshm_job, 40);
RELEASED(paxshm_each_options, 64);
RELEASED(paxshm_piece, 32);
RELEASED(paxshm_status, 496);
RELEASED(paxshm_host, 88);
RELEASED(paxshm_era, 32);
RELEASED(paxshm_next, 40);
RELEASED(paxshm_histogram, 136);
RELEASED(paxshm_timings, 400);
RELEASED(paxshm_lock_info, 440);
RELEASED(paxshm_waiter, 136);
RELEASED(paxshm_deadlock_member, 400);
RELEASED(paxshm_name_info, 1440);
RELEASED(paxshm_find, 24);
RELEASED(paxshm_name_room, 28);
RELEASED(paxshm_name_report, 32);
RELEASED(paxshm_child, 40);
RELEASED(paxshm_name, 272);
RELEASED(paxshm_message, 152);
RELEASED(paxshm_event, 184);
