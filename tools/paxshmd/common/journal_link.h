/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_link: the messages between the agent of a pool's voter, which writes the journal (io/journal_writer.h), and the
 * process that owns the pool (pool/voter.h). They pass over a SOCK_SEQPACKET pair, within one release.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_COMMON_JOURNAL_LINK_H
#define PAXSHM_TOOLS_PAXSHMD_COMMON_JOURNAL_LINK_H

#include "tools/paxshmd/config/config.h"

/* From the owner, for each new limit. The first one starts the agent. */
struct journal_grant {
	uint64_t limit_ns; /* CLOCK_BOOTTIME: no successor reads the journal before */
	uint64_t count;    /* of the owner file; no other voter gets it, so it can number a new journal */
	uint64_t journal;  /* that the owner file names, on disk */
	uint64_t slot;     /* that journal has at least this slot */
	char directory[CONFIG_PATH];
};

/* From the agent: it has synced this journal up to this slot; or it has failed, and ends; or, with zeros, it runs. */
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
