/* SPDX-License-Identifier: Apache-2.0 */
/* pool_rig: a pool on the cluster of agent_rig.h. Host 1 is the voter, with a journal in memory. Others are guests. */
#ifndef PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_POOL_RIG_H
#define PAXSHM_TESTS_TOOLS_PAXSHMD_AGENT_REPLICATION_POOL_POOL_RIG_H

#include "tests/tools/paxshmd/agent_rig.h"
#include "shm/state/host_table.h"
#include "tools/paxshmd/agent/replication/replication.h"
#include "tools/paxshmd/disk/journal_format.h"

#define KEY "/scratch/projects/climate/ensemble-0042/member-017/restart/atmosphere.nc"
#define LEASE_MS 4000u

static struct host *const voter = &hosts[1];
static uint64_t file[1 << 18];
static struct journal_batch batch; /* the batch being written; its offset is the journal's size */
static unsigned snapshots;
static bool is_writing = true;

static inline const struct tables *tables(uint16_t host)
{
	return hosts[host].memory.tables;
}

static inline void write_step(struct host *h)
{
	if (h != voter || !is_writing)
		return;
	for (;; batch.offset = 0) {
		batch.w = writer_on((char *)file + batch.offset, sizeof(file) - batch.offset);
		if (agent_journal_write(h->agent, &batch))
			break;
	}
	snapshots += !batch.offset;
	batch.offset += journal_batch_is_empty(&batch) ? 0 : batch.w.len;
}

static inline void keep_journal(struct host *h)
{
	h->config.has_journal = h->config.stands_first = h == voter;
	h->config.is_guest = h != voter;
}

static inline void start_pool(void)
{
	n_voters = 1;
	host_lease_ns = LEASE_MS * NS_PER_MS;
	prepare_host = keep_journal;
	before_actions = write_step;
	ready(3, 64);
}

static inline void cut_off(uint16_t host)
{
	for (unsigned other = 1; other <= n_hosts; other++)
		unlink_from(&hosts[host], (uint16_t)other);
	hosts[host].up = false;
}

/* Replaces the voter by one with empty memory, which reads the journal. Returns the result of that read. */
static inline int read_in_new_voter(void)
{
	const struct agent_limits *l = &voter->config.limits;
	struct journal_reader reader;

	is_writing = false;
	cut_off(1);
	agent_free(voter->agent);
	memset(voter->memory.private, 0, agent_private_size(l));
	memset(voter->memory.tables, 0, agent_tables_size(l));
	memset(voter->memory.arena, 0, agent_arena_size(l));
	voter->config.nonce++;
	start_agent(voter);
	cr_assert_eq(journal_reader_begin(&reader, 0, file, batch.offset), 0);
	batch.offset = 0;
	is_writing = true;
	return agent_journal_read(voter->agent, &reader);
}

static inline void change_voter(void)
{
	cr_assert_eq(read_in_new_voter(), 0);
	link_all(voter);
	pass(5);
}

#endif
