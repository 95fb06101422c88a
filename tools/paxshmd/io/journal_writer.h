/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_writer: keeps the journal of a pool's voter (pool/README.md).
 *
 * This is the only agent that waits for a file system. It has no programs, and may send nothing meanwhile, so a child
 * that wrote for it would only add a delay.
 */
#ifndef PAXSHM_TOOLS_PAXSHMD_IO_JOURNAL_WRITER_H
#define PAXSHM_TOOLS_PAXSHMD_IO_JOURNAL_WRITER_H

#include "tools/paxshmd/agent.h"
#include "tools/paxshmd/disk/journal_format.h"
#include "tools/paxshmd/common/journal_link.h"

struct journal_writer {
	int link_fd;                /* 0: this agent has no journal */
	struct journal_grant grant; /* the last that was read */
	struct journal_batch batch; /* its offset is the size of the file; 0: there is none yet */
	int fd;
	uint64_t full_offset; /* then a new journal begins */
	uint64_t slot;        /* the last one on disk */
};

/* Both return false if the agent must end without another action. The owner has been told why. */

/* Before the first step of new agent state: restores the previous voter's. */
bool journal_writer_begin(struct journal_writer *w, struct agent *a);

/* Between each step and its actions. Returns when the step is on disk, and no successor can have read the journal. */
bool journal_writer_commit(struct journal_writer *w, struct agent *a);

/* After the last step. */
void journal_writer_end(struct journal_writer *w, struct agent *a);

#endif
