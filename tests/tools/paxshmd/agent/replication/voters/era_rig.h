/* SPDX-License-Identifier: Apache-2.0 */
/* era_rig: helpers for the tests of voters that lose their memory, on the cluster of agent_rig.h. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_ERA_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_REPLICATION_VOTERS_ERA_RIG_H

#include "tests/tools/paxshmd/agent_rig.h"

/* Creates three voters, each with a disk, and one observer. */
static inline void make_cluster_with_disks(void)
{
	keeps_records = true;
	n_voters = 3;
	ready(4, 16);
}

/* Stops the host and erases its memory. Its next agent finds the era file. The other hosts are not told. */
static inline void power_off(uint16_t id)
{
	struct host *h = &hosts[id];

	agent_free(h->agent);
	h->up = false;
	erase_memory(h);
	h->config.record = h->record;
	h->config.record.kept = true;
	h->config.record.gone_ns = now_ns;
}

static inline void start(uint16_t id)
{
	start_agent(&hosts[id]);
	link_all(&hosts[id]);
}

static inline bool votes(uint16_t id)
{
	return agent_paxos(hosts[id].agent)->config.votes;
}

#endif
