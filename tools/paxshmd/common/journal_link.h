/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_link: the messages between the agent of a pool's voter, which writes the journal (io/journal_writer.h), and
 * the process that owns the pool (pool/voter.h). They pass over a SOCK_SEQPACKET pair, within one release.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_JOURNAL_LINK_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_JOURNAL_LINK_H

#include "tools/paxshmd/config/config.h"

/* The owner sends this for each new limit. The agent waits for the first grant before it starts. */
struct journal_grant {
	uint64_t limit_ns; /* CLOCK_BOOTTIME: no successor reads the journal before this time */
	uint64_t count;    /* the owner file's count; no other voter gets it, so it can number a new journal */
	uint64_t journal;  /* the journal that the synced owner file names */
	uint64_t slot;     /* that journal has at least this slot */
	char directory[CONFIG_PATH];
};

/* The agent sends this when it has synced `journal` up to `slot`, or with `error` when it has failed and exits. A
 * report of all zeros only shows that the agent is alive. */
struct journal_report {
	uint64_t journal, slot;
	int error;
	char why[CONFIG_WHY];
};

/* Whether a voter that has synced all its slots to `journal` may send frames. */
static inline bool journal_grant_allows(const struct journal_grant *g, uint64_t journal, uint64_t now_ns)
{
	return g->journal == journal && now_ns < g->limit_ns;
}

#endif
